//go:build unix

package kafkatest

import (
	"os"
	"syscall"
)

// isOwn reports whether a file belongs to this user.
func isOwn(file os.FileInfo) bool {
	status, ok := file.Sys().(*syscall.Stat_t)
	return ok && int(status.Uid) == os.Geteuid()
}
