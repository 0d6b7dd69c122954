package kafkatest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// So many faults, and so many other events, are kept for the report of a failed test.
	factsKept = 40
	// Long after an orderly end, which takes less than a second.
	endPatience = 10 * time.Second
)

// What would make two clusters meet, or this one ask for a token.
var ofOtherClusters = []string{"KAFKARIUM_DATA", "KAFKARIUM_SOCKET", "KAFKARIUM_HTTP_TOKEN"}

// Not the default one, which may have a proxy.
var client = http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

// server is the process of a cluster. It hears commands over HTTP on a free port, and ends when its standard input does, so that a
// test process that crashes leaves nothing running.
type server struct {
	at struct {
		Bootstrap string `json:"bootstrap_servers"`
		HTTP      string
		Secure    struct{ Folder string }
		Registry  string `json:"schema_registry"`
	}
	input io.Closer
	// Closed when the process has ended.
	ended   chan struct{}
	process *os.Process

	mutex  sync.Mutex
	faults []map[string]any
	facts  []map[string]any
	// Those of faults at random, in the order in which they began.
	seeds []int64
	said  bytes.Buffer
}

// Write takes what the process says to people.
func (s *server) Write(text []byte) (int, error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.said.Write(text)
}

func (s *server) lastWords() string {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return strings.TrimSpace(s.said.String())
}

func startServer(options []string) (*server, error) {
	program, err := program()
	if err != nil {
		return nil, err
	}
	words := []string{"serve", "--ephemeral", "--port=0", "--http=127.0.0.1:0", "--end-with-stdin"}
	command := exec.Command(program, append(words, options...)...)
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); !slices.Contains(ofOtherClusters, name) {
			command.Env = append(command.Env, variable)
		}
	}
	s := &server{ended: make(chan struct{})}
	command.Stderr = s
	output, outputErr := command.StdoutPipe()
	input, inputErr := command.StdinPipe()
	if err := errors.Join(outputErr, inputErr, command.Start()); err != nil {
		return nil, fmt.Errorf("the cluster did not start: %w", err)
	}
	s.input, s.process = input, command.Process
	ready := make(chan struct{})
	go func() {
		s.hear(json.NewDecoder(output), ready)
		// Its status says nothing that it has not said in words.
		_ = command.Wait()
		close(s.ended)
	}()
	select {
	case <-ready:
		return s, nil
	case <-s.ended:
		return nil, errors.New("the cluster did not start: " + s.lastWords())
	}
}

// hear takes in what the process tells, to its end.
func (s *server) hear(events *json.Decoder, ready chan<- struct{}) {
	for {
		var raw json.RawMessage
		var fact map[string]any
		if events.Decode(&raw) != nil || json.Unmarshal(raw, &fact) != nil {
			return
		}
		s.mutex.Lock()
		if fact["event"] == "host" {
			s.faults = append(s.faults[max(0, len(s.faults)+1-factsKept):], fact)
		} else if !isAboutInternalTopic(fact) {
			s.facts = append(s.facts[max(0, len(s.facts)+1-factsKept):], fact)
		}
		if fact["event"] == "ready" && json.Unmarshal(raw, &s.at) == nil {
			s.faults, s.facts = nil, nil
			close(ready)
		}
		s.mutex.Unlock()
	}
}

// ask asks for a page; with a body it is a command.
func (s *server) ask(path string, body any, answer any) error {
	told, err := s.fetch(path, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(told, answer)
}

// fetch is ask for what is no JSON.
func (s *server) fetch(path string, body any) ([]byte, error) {
	request, err := http.NewRequest(http.MethodGet, s.at.HTTP+path, nil)
	if body != nil {
		var text []byte
		if text, err = json.Marshal(body); err == nil {
			request, err = http.NewRequest(http.MethodPost, s.at.HTTP+path, bytes.NewReader(text))
		}
	}
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("the cluster does not answer (%w): %s", err, s.lastWords())
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		var problem struct{ Error string }
		err = json.NewDecoder(response.Body).Decode(&problem)
		return nil, errors.Join(errors.New(path+": "+problem.Error), err)
	}
	return io.ReadAll(response.Body)
}

func (s *server) stop() {
	// Its process may have ended already.
	_ = s.input.Close()
	select {
	case <-s.ended:
	case <-time.After(endPatience):
		_ = s.process.Kill()
		<-s.ended
	}
}

// One of Kafka's own topics, or a partition of it.
var internalTopic = regexp.MustCompile(`^__(consumer_offsets|transaction_state|share_group_state|cluster_metadata)(-[0-9]+)?$`)

func isAboutInternalTopic(event map[string]any) bool {
	partition, _ := event["partition"].(string)
	topic, _ := event["topic"].(string)
	return internalTopic.MatchString(partition) || internalTopic.MatchString(topic)
}

// lines tells the facts as people read them: `   1.204 s  isr_changed  broker=1 isr=[1,2] partition=orders-0`.
func (s *server) lines() []string {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	leftOut := []string{"at_ms", "event", "fact", "sentence", "id", "cause"}
	var lines []string
	for _, seed := range s.seeds {
		lines = append(lines, fmt.Sprintf("chaos with seed %d", seed))
	}
	for _, fact := range slices.Concat(s.faults, s.facts) {
		name := fact["event"]
		if of, isHost := fact["fact"]; isHost {
			name = of
		}
		var fields []string
		for _, key := range slices.Sorted(maps.Keys(fact)) {
			if fact[key] != nil && !slices.Contains(leftOut, key) {
				fields = append(fields, key+"="+plain(fact[key]))
			}
		}
		at, _ := fact["at_ms"].(float64)
		lines = append(lines, fmt.Sprintf("%8.3f s  %v  %s", at/1000, name, strings.Join(fields, " ")))
	}
	return lines
}

func plain(value any) string {
	if text, isText := value.(string); isText {
		return text
	}
	text, err := json.Marshal(value)
	if err != nil {
		return fmt.Sprint(value)
	}
	return string(text)
}

// program finds kafkarium: where KAFKARIUM says, or on the path.
func program() (string, error) {
	if named := os.Getenv("KAFKARIUM"); named != "" {
		found, err := exec.LookPath(named)
		if err != nil {
			return "", fmt.Errorf("KAFKARIUM=%s is no program: %w", named, err)
		}
		return found, nil
	}
	found, err := exec.LookPath("kafkarium")
	if err != nil {
		return "", errors.New("there is no kafkarium here: run `cargo install --path .` in its checkout, " +
			"or name it in KAFKARIUM")
	}
	return found, nil
}
