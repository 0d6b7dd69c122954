//go:build !unix

package kafkatest

import "os"

// isOwn is always true, because each user of Windows has a temporary folder.
func isOwn(os.FileInfo) bool {
	return true
}
