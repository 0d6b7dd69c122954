package kafkatest

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"
)

// The process that TestAKilledTestProcessLeavesNothingRunning kills is this one, told so by a variable.
const crashing = "KAFKATEST_CRASHING"

func TestMain(m *testing.M) {
	if os.Getenv(crashing) != "" {
		cluster, err := Open()
		fmt.Println(cluster.Bootstrap, err)
		time.Sleep(10 * time.Minute)
	}
	os.Exit(m.Run())
}

func TestOrdersSurvive(t *testing.T) {
	t.Parallel()
	kafka := Start(t)
	kafka.Topic("orders", 3)
	kafka.Killed("leader of orders-0", func() {
		kafka.Wait("alive = 2", 10*time.Second)
		kafka.Run("produce orders --count 6")
	})
	kafka.Wait("isr orders-0 = 1,2,3", 30*time.Second)
	if ledger := kafka.Ledger("orders"); ledger != (Ledger{Acked: 6}) {
		t.Errorf("%+v", ledger)
	}
}

func TestALossIsSeen(t *testing.T) {
	t.Parallel()
	kafka := Start(t)
	kafka.Run("topic create orders --partitions 1 --replicas 1")
	kafka.Run("produce orders --count 3")
	// Without power a broker's memory is empty, and nobody else has a copy.
	kafka.Run("powerloss leader of orders-0")
	_, err := kafka.ledger("orders", 100*time.Millisecond)
	says(t, err, "3 of 3 records of orders cannot be looked for")
	kafka.Run("start killed")
	kafka.Wait("leader orders-0 != none", 10*time.Second)
	if ledger := kafka.Ledger("orders"); ledger != (Ledger{Acked: 3, Lost: 3}) {
		t.Errorf("%+v", ledger)
	}
	equal(t, kafka.Losses("orders"), []LostOffsetRange{{Partition: 0, FirstOffset: 0, LastOffset: 2}})
}

func TestATopicHasItsSettings(t *testing.T) {
	t.Parallel()
	kafka := Start(t)
	kafka.TopicWith("orders", 1, map[string]string{"cleanup.policy": "compact, delete"})
	if text := kafka.Run("config describe topic orders").Text; !strings.Contains(text, "compact") {
		t.Error(text)
	}
}

func TestRecordsAreReadAsTheyWereWritten(t *testing.T) {
	t.Parallel()
	kafka := Start(t)
	kafka.Topic("orders", 2)
	first, second, at := int32(0), int32(1), time.UnixMilli(time.Now().UnixMilli()-60_000)
	order := NewRecord{[]byte("zoë"), []byte(`{"total": 120}`), map[string]string{"source": "web", "attempts": "\x00\xff"}, &second, at}
	equal(t, kafka.ProduceRecords("orders", order), []RecordPosition{{1, 0}})
	for offset, value := range [][]byte{{255, 0}, {}, nil} {
		kafka.ProduceRecords("orders", NewRecord{Value: value, Partition: &first})
		equal(t, kafka.Consume("orders", "")[offset].ValueBytes, value)
	}
	want := Record{RecordPosition{1, 0}, at, "zoë", `{"total": 120}`, order.Key, order.Value, order.Headers}
	equal(t, kafka.Consume("orders", "value.total > 100"), []Record{want})
}

func TestAWaitEndsWithItsRecordsOrSaysHowManyMatch(t *testing.T) {
	t.Parallel()
	kafka := Start(t)
	kafka.Topic("orders", 1)
	kafka.Produce("orders", "tea", "")
	kafka.Run("produce orders --rate 20/s")
	equal(t, kafka.WaitForRecords("orders", "offset > 1", 3, time.Minute)[2].Offset, int64(4))
	equal(t, kafka.Consume("orders", "offset = 1")[0].ValueBytes, []byte{})
	_, err := kafka.consume("orders", "value = tea", 2, 100*time.Millisecond)
	says(t, err, "1 of 2 records match `value = tea` after 100ms")
}

func TestTheSchemaRegistryAnswersAtItsAddress(t *testing.T) {
	t.Parallel()
	response, err := client.Get(Start(t, "--brokers=1", "--schema-registry=0").SchemaRegistry() + "/subjects")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	equal(t, response.StatusCode, http.StatusOK)
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%#v, not %#v", got, want)
	}
}

func TestAFaultLastsAsLongAsWhatHappensDuringIt(t *testing.T) {
	t.Parallel()
	kafka := Start(t)
	faults := func(want int) {
		t.Helper()
		var status struct{ Faults int }
		if err := json.Unmarshal(kafka.Run("status").Data, &status); err != nil || status.Faults != want {
			t.Errorf("%d faults, not %d: %v", status.Faults, want, err)
		}
	}
	kafka.Suspended("controller", func() { kafka.Wait("alive = 2", 10*time.Second) })
	kafka.Wait("alive = 3", 10*time.Second)
	kafka.Cut("1 clients", func() { kafka.Delayed("2 3", 20*time.Millisecond, func() { faults(2) }) })
	faults(0)
	kafka.Run("kill 2")
	kafka.Heal()
	kafka.Restart("3")
	kafka.Wait("alive = 3", 10*time.Second)
	kafka.Drop("response of Produce")
}

func TestWhatIsAcknowledgedSurvivesFaultsAtRandom(t *testing.T) {
	t.Parallel()
	kafka := Start(t)
	kafka.Topic("orders", 3)
	kafka.Chaos(func() { kafka.Run("produce orders --count 500 --acks all") }, 4711)
	if ledger := kafka.Ledger("orders"); ledger != (Ledger{Acked: 500}) {
		t.Errorf("%+v", ledger)
	}
	if facts := kafka.Facts(); facts[0] != "chaos with seed 4711" {
		t.Error(facts)
	}
}

func TestErrorsSayWhatTheClusterSaid(t *testing.T) {
	t.Parallel()
	kafka := Start(t)
	_, err := kafka.Try("kill 9")
	says(t, err, "`kill 9`: there is no broker 9")
	_, err = kafka.ledger("odrers", 0)
	says(t, err, "there is no topic odrers")
	_, err = Open("--brokers=99")
	says(t, err, "--brokers")
	kafka.Stop()
	_, err = kafka.Try("status")
	says(t, err, "does not answer")
}

func TestAMissingProgramIsTold(t *testing.T) {
	t.Setenv("KAFKARIUM", "/nothing")
	_, err := Open()
	says(t, err, "KAFKARIUM=/nothing is no program")
	t.Setenv("KAFKARIUM", "")
	t.Setenv("PATH", "/nothing")
	_, err = Open()
	says(t, err, "cargo install")
}

// failing is a test that fails, and what it tells.
type failing struct {
	testing.TB
	told     strings.Builder
	cleanups []func()
}

func (f *failing) Name() string      { return "a test/that fails" }
func (f *failing) Helper()           {}
func (f *failing) Failed() bool      { return f.told.Len() > 0 }
func (f *failing) Log(words ...any)  { fmt.Fprintln(&f.told, words...) }
func (f *failing) Cleanup(do func()) { f.cleanups = append([]func(){do}, f.cleanups...) }
func (f *failing) Fatal(words ...any) {
	f.Log(words...)
	runtime.Goexit()
}

func TestRecordingsAvoidAFolderThatIsNotTheUsers(t *testing.T) {
	temporary := t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Setenv("KAFKARIUM_RECORDINGS", "")
	usual, err := recordingsFolder()
	if err != nil || usual != temporary+"/kafkarium" {
		t.Fatal(usual, err)
	}

	if os.Remove(usual) != nil || os.Symlink(temporary, usual) != nil {
		t.Fatal("the folder is not replaced by a link")
	}
	if other, err := recordingsFolder(); err != nil || !strings.HasPrefix(other, usual+"-") {
		t.Fatal(other, err)
	}
}

func TestAFailedTestTellsWhatTheClusterSaw(t *testing.T) {
	folder := t.TempDir()
	t.Setenv("KAFKARIUM_RECORDINGS", folder)
	test := &failing{}
	done := make(chan struct{})
	go func() {
		defer close(done)
		kafka := Start(test)
		kafka.Killed("2", func() { kafka.Wait("alive = 9", time.Second) })
	}()
	<-done
	for _, do := range test.cleanups {
		do()
	}
	told := test.told.String()
	for _, want := range []string{
		"alive is 2", "What the cluster saw:\n", "broker_ended  how=killed subject=2\n", "broker_running  subject=2",
		"\nkafkarium open " + folder + "/a-test-that-fails-",
	} {
		if !strings.Contains(told, want) {
			t.Errorf("no %q in %s", want, told)
		}
	}
}

func TestAKilledTestProcessLeavesNothingRunning(t *testing.T) {
	t.Parallel()
	child := exec.Command(os.Args[0])
	child.Env = append(os.Environ(), crashing+"=1")
	output, err := child.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	line, err := bufio.NewReader(output).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	address, _, _ := strings.Cut(line, ",")
	reach := func() error {
		connection, err := net.Dial("tcp", address)
		if err == nil {
			err = connection.Close()
		}
		return err
	}
	if err := reach(); err != nil {
		t.Fatal(err)
	}
	if err := child.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	for until := time.Now().Add(30 * time.Second); reach() == nil; time.Sleep(20 * time.Millisecond) {
		if time.Now().After(until) {
			t.Fatal("the cluster still runs")
		}
	}
	_ = child.Wait()
}

func says(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, not %q", err, want)
	}
}

func TestASecuredClusterLetsItsUsersIn(t *testing.T) {
	t.Parallel()
	settings := Start(t, "--secure").Settings("app")
	if settings.User != "app" || settings.Password == "" || len(settings.Servers) != 3 {
		t.Errorf("%+v", settings)
	}
	connection, err := tls.Dial("tcp", settings.Servers[0], settings.TLS)
	if err != nil {
		t.Fatal(err)
	}
	if err := connection.Close(); err != nil {
		t.Error(err)
	}
}
