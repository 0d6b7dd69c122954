// Package kafkatest gives a test a Kafka cluster of real brokers, and the faults it can have.
//
//	kafka := kafkatest.Start(t)
//	kafka.Topic("orders", 3)
//	kafka.Killed("leader of orders-0", func() { placeOrder(kafka.Bootstrap) })
//
// What a cluster refuses fails the test, with the cluster's reason.
package kafkatest

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	// How long the ledger waits for partitions that nobody leads.
	ledgerPatience = 10 * time.Second
	lookEvery      = 50 * time.Millisecond
	// So many letters of a recording's name are the test's: a file's name has 255 bytes at most.
	nameMax = 50
	// Whoever wants faults at random for longer than this says so by Run.
	chaosMax = "1h"
)

// What is not part of a file's name.
var notOfNames = regexp.MustCompile(`[^\p{L}\p{N}_.-]+`)

// Cluster is a running cluster, as a test sees it.
type Cluster struct {
	// Bootstrap has the bootstrap servers, as clients want them.
	Bootstrap string
	// HTTP is where everything else can be asked.
	HTTP string

	server *server
	t      testing.TB
}

// Answer is what a command came to: Text for people, Data for programs.
type Answer struct {
	Text string
	Data json.RawMessage
}

// Settings are what a client needs to log in to a cluster that was started with "--secure".
type Settings struct {
	// Servers are the secured bootstrap servers.
	Servers []string
	// User and Password log in by SCRAM-SHA-512.
	User, Password string
	// TLS trusts the cluster's own authority.
	TLS *tls.Config
}

// Ledger says what became of the records that were acknowledged to producers, whoever they are.
type Ledger struct {
	// Acked is how many there are.
	Acked int64
	// Lost is how many of them can no longer be read.
	Lost int64
}

// LostOffsetRange has offsets of a partition whose acknowledged records are lost. LastOffset is included.
type LostOffsetRange struct {
	Partition   int32
	FirstOffset int64 `json:"first_offset"`
	LastOffset  int64 `json:"last_offset"`
}

// ledgerResponse is the response of GET /ledger.
type ledgerResponse struct {
	Ledger
	Unchecked int64
	Topics    []struct{ Losses []LostOffsetRange }
}

// Start starts a cluster of three brokers on free ports, which ends with the test. Options are those of `kafkarium serve`, as
// "--brokers=5".
func Start(t testing.TB, options ...string) *Cluster {
	t.Helper()
	cluster, err := Open(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Stop)
	return cluster.With(t)
}

// Open starts a cluster for all tests of a package, in its TestMain. It runs until Stop; each test uses it by With.
func Open(options ...string) (*Cluster, error) {
	server, err := startServer(options)
	if err != nil {
		return nil, err
	}
	return &Cluster{Bootstrap: server.at.Bootstrap, HTTP: server.at.HTTP, server: server, t: noTest{}}, nil
}

// With is the same cluster for a test: what it refuses fails this test, and if the test fails, it tells what the cluster saw.
func (c *Cluster) With(t testing.TB) *Cluster {
	t.Cleanup(func() {
		if t.Failed() {
			kept := "no recording: "
			if file, err := c.keep(t.Name()); err != nil {
				kept += err.Error()
			} else {
				kept = "kafkarium open " + file
			}
			t.Log("What the cluster saw:\n" + strings.Join(append(c.Facts(), kept), "\n"))
		}
	})
	of := *c
	of.t = t
	return &of
}

// Settings tells what a client needs to log in as "admin", "app" or "reader" to a cluster that was started with "--secure".
func (c *Cluster) Settings(user string) Settings {
	c.t.Helper()
	folder := c.server.at.Secure.Folder
	if folder == "" {
		c.check(errors.New("the cluster is not secured: start it with --secure"))
	}
	text, err := os.ReadFile(filepath.Join(folder, user, "settings.json"))
	c.check(err)
	var told struct {
		Servers        string `json:"bootstrap_servers"`
		User, Password string
		Authority      string `json:"ca_pem"`
	}
	c.check(json.Unmarshal(text, &told))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(told.Authority))
	return Settings{strings.Split(told.Servers, ","), told.User, told.Password, &tls.Config{RootCAs: roots}}
}

// SchemaRegistry returns the URL of the schema registry, for a cluster that was started with "--schema-registry=0".
func (c *Cluster) SchemaRegistry() string {
	c.t.Helper()
	if c.server.at.Registry == "" {
		c.check(errors.New("the cluster has no schema registry: start it with --schema-registry=0"))
	}
	return c.server.at.Registry
}

// Topic makes a topic; each partition has a replica on every broker, up to three.
func (c *Cluster) Topic(name string, partitions int) {
	c.t.Helper()
	c.TopicWith(name, partitions, nil)
}

// TopicWith is Topic with settings, such as {"cleanup.policy": "compact"}.
func (c *Cluster) TopicWith(name string, partitions int, settings map[string]string) {
	c.t.Helper()
	line := fmt.Sprintf("topic create %s --partitions %d", name, partitions)
	for _, key := range slices.Sorted(maps.Keys(settings)) {
		// The command language splits lines as a shell does.
		line += " --config '" + strings.ReplaceAll(key+"="+settings[key], "'", `'\''`) + "'"
	}
	c.Run(line)
}

// Killed kills brokers ("2", "leader of orders-0", "controller"), and starts them again after what happens during it.
func (c *Cluster) Killed(who string, during func()) {
	c.t.Helper()
	defer c.Run("start " + c.brokers("kill "+who))
	during()
}

// Suspended lets brokers hang meanwhile: connected, and silent.
func (c *Cluster) Suspended(who string, during func()) {
	c.t.Helper()
	defer c.Run("resume " + c.brokers("suspend "+who))
	during()
}

// Cut loses meanwhile everything that is sent over a link: "1 clients", "1 2,3".
func (c *Cluster) Cut(link string, during func()) {
	c.t.Helper()
	c.Run("link cut " + link)
	defer c.Run("link heal " + link)
	during()
}

// Delayed delivers meanwhile everything that is sent over a link so much later.
func (c *Cluster) Delayed(link string, by time.Duration, during func()) {
	c.t.Helper()
	c.Run(fmt.Sprintf("link delay %s %dms", link, by.Milliseconds()))
	defer c.Run("link heal " + link)
	during()
}

// Chaos breaks things at random meanwhile, one at a time; then everything is mended. A failed test tells the seed, which breaks the
// same things again.
func (c *Cluster) Chaos(during func(), seed ...int64) {
	c.t.Helper()
	if len(seed) == 0 {
		seed = []int64{rand.Int64N(1_000_000)}
	}
	c.server.mutex.Lock()
	c.server.seeds = append(c.server.seeds, seed[0])
	c.server.mutex.Unlock()
	over := make(chan error, 1)
	go func() {
		_, err := c.Try(fmt.Sprintf("chaos --seed %d --for %s", seed[0], chaosMax))
		over <- err
	}()
	defer func() {
		c.t.Helper()
		for {
			// It may not have begun yet, and then goes on after the first. One that fails met a broker that was just killed, and that is
			// started again.
			_, _ = c.Try("heal")
			select {
			case err := <-over:
				c.check(err)
				return
			case <-time.After(time.Second):
			}
		}
	}()
	during()
}

// Drop drops the next message of a kind: "response of Produce", "request of OffsetCommit".
func (c *Cluster) Drop(message string) {
	c.t.Helper()
	c.Run("drop next " + message)
}

// Restart stops brokers in order and starts them again, one after the other.
func (c *Cluster) Restart(who string) {
	c.t.Helper()
	c.Run("restart " + who)
}

// Heal ends every fault, and starts what is down.
func (c *Cluster) Heal() {
	c.t.Helper()
	c.Run("heal")
}

// Wait waits until something is true ("isr orders-0 = 1,2,3", "lag billing = 0"), for so long at most.
func (c *Cluster) Wait(condition string, within time.Duration) {
	c.t.Helper()
	c.Run(fmt.Sprintf("wait %s --within %dms", condition, within.Milliseconds()))
}

// Ledger says what became of the records of a topic. Every one of them is looked for: while nobody leads a partition this has to
// wait, for ten seconds at most.
func (c *Cluster) Ledger(topic string) Ledger {
	c.t.Helper()
	ledger, err := c.ledger(topic, ledgerPatience)
	c.check(err)
	return ledger.Ledger
}

// Losses returns the offsets of the records that Ledger counts as lost: the first 100 ranges.
func (c *Cluster) Losses(topic string) []LostOffsetRange {
	c.t.Helper()
	ledger, err := c.ledger(topic, ledgerPatience)
	c.check(err)
	if len(ledger.Topics) == 0 {
		return nil
	}
	return ledger.Topics[0].Losses
}

func (c *Cluster) ledger(topic string, within time.Duration) (ledgerResponse, error) {
	var topics []struct{ Name string }
	if err := c.server.ask("/topics", nil, &topics); err != nil {
		return ledgerResponse{}, err
	}
	isThere := false
	for _, one := range topics {
		isThere = isThere || one.Name == topic
	}
	if !isThere {
		return ledgerResponse{}, fmt.Errorf("there is no topic %s", topic)
	}
	for until := time.Now().Add(within); ; time.Sleep(lookEvery) {
		var told ledgerResponse
		if err := c.server.ask("/ledger?topic="+topic, nil, &told); err != nil {
			return ledgerResponse{}, err
		}
		if told.Unchecked == 0 {
			return told, nil
		}
		if time.Now().After(until) {
			return ledgerResponse{}, fmt.Errorf("%d of %d records of %s cannot be looked for", told.Unchecked, told.Acked, topic)
		}
	}
}

// Run carries out any line of the command language: "link lose 1 2 20%".
func (c *Cluster) Run(line string) Answer {
	c.t.Helper()
	answer, err := c.Try(line)
	c.check(err)
	return answer
}

// Try is Run for what may fail.
func (c *Cluster) Try(line string) (Answer, error) {
	var told struct {
		OK bool
		Answer
	}
	if err := c.server.ask("/command", map[string]string{"line": line}, &told); err != nil {
		return Answer{}, err
	}
	if !told.OK {
		return Answer{}, errors.New("`" + line + "`: " + told.Text)
	}
	return told.Answer, nil
}

// Keep writes what the cluster saw to a file, which `kafkarium open` shows: in the folder that the variable KAFKARIUM_RECORDINGS
// names, or in one for temporary files. The file's name begins with a name.
func (c *Cluster) Keep(name string) string {
	c.t.Helper()
	file, err := c.keep(name)
	c.check(err)
	return file
}

func (c *Cluster) keep(name string) (string, error) {
	recording, err := c.server.fetch("/recording", nil)
	if err != nil {
		return "", err
	}
	folder, err := recordingsFolder()
	if err != nil {
		return "", err
	}
	prefix := []rune(notOfNames.ReplaceAllString(name, "-"))
	file, err := os.CreateTemp(folder, string(prefix[:min(len(prefix), nameMax)])+"-*.krec")
	if err != nil {
		return "", err
	}
	_, err = file.Write(recording)
	return file.Name(), errors.Join(err, file.Close())
}

// recordingsFolder creates the folder for recordings. If another user has the usual one, it is a new folder beside it.
func recordingsFolder() (string, error) {
	if named := os.Getenv("KAFKARIUM_RECORDINGS"); named != "" {
		return named, os.MkdirAll(named, 0o755)
	}

	usual := filepath.Join(os.TempDir(), "kafkarium")
	if os.MkdirAll(usual, 0o700) == nil {
		if found, err := os.Lstat(usual); err == nil && found.IsDir() && isOwn(found) {
			return usual, nil
		}
	}
	return os.MkdirTemp("", "kafkarium-")
}

// Facts returns the seeds of Chaos, the last faults, and the last events about the test's topics and clients.
func (c *Cluster) Facts() []string {
	return c.server.lines()
}

// Stop ends the cluster, and waits until nothing is left of it.
func (c *Cluster) Stop() {
	c.server.stop()
}

// brokers carries out a line, and tells which brokers it was about.
func (c *Cluster) brokers(line string) string {
	c.t.Helper()
	var data struct{ Brokers []int }
	c.check(json.Unmarshal(c.Run(line).Data, &data))
	return strings.Trim(fmt.Sprint(data.Brokers), "[]")
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// noTest stands for the test where there is none: what is refused in TestMain ends the process.
type noTest struct{ testing.TB }

func (noTest) Helper()            {}
func (noTest) Fatal(words ...any) { panic(fmt.Sprint(words...)) }
