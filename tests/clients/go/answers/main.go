// Command answers sends requests as they are written in `cases/`, and compares the answers with those of Apache Kafka.
//
// A file has cases, and a case steps:
//
//	case NAME            # every `$` in it begins a name of its own
//	topic $t 2           # a topic with two partitions, both on broker 1
//	> Api VERSION {…}    # a request with the protocol's defaults; `to 2` before `{` sends it to that broker
//	< {…}                # Kafka's answer, without defaults
//	! PLACE=VALUE # why  # what kafkarium answers there instead, or `none`; a `*` stands for the rest, several times if need be
//	keep NAME PLACE      # has `@NAME` stand for a field of the answer
//	wait                 # a pause for work that a coordinator does after its response
//
// After a change of metadata, the next step waits until every broker has the change.
//
// With ANSWERS_WRITE=FOLDER it writes into the files there what was answered: by Apache Kafka its answers, else the differences. New
// ones are `open`.
package main

import (
	"cmp"
	"embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"kafkarium/tests/clients/contract"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//go:embed cases
var files embed.FS

// Where the cases are that are written anew, and whether Apache Kafka is asked.
var (
	folder, writes = os.LookupEnv("ANSWERS_WRITE")
	againstKafka   = os.Getenv("CLIENTS_AGAINST") == "kafka"
)

// How long `wait` is, and how long a broker may be silent beyond what a request waits for: Apache Kafka takes its time.
var pause, silence = 200 * time.Millisecond, 3 * time.Second

// Coordinators that load or have moved, and a transaction whose markers are being written.
var early = regexp.MustCompile(`ErrorCode:(14|15|16|51)\b`)

// The ids that brokers draw, as Java and as Kafka write them, with or without the client's name; ports, and folders.
var madeUp = regexp.MustCompile(`(answers-)?[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|^[A-Za-z0-9_-]{22}$|\b127\.0\.0\.1:\d+|^/.*/data-\d$`)

// A caseRun is a case that is being run.
type caseRun struct {
	*cluster
	// What its names begin with, in place of `$`.
	prefix string
	kept   map[string]string
	// The last answer, with the names that brokers make up.
	last map[string]string
	// Whether such names are left as they are.
	isRaw bool
	lines []string
	wrong []string
}

func main() {
	if againstKafka {
		pause, silence = 500*time.Millisecond, 10*time.Second
	}
	report := &contract.Report{Chosen: os.Args[1:]}
	cluster := find(contract.Bootstrap[0])
	// The first producer id may be 0, as it is where there is none.
	first := kmsg.NewPtrInitProducerIDRequest()
	first.SetVersion(4)
	cluster.ask(1, first)
	cluster.createMarkerTopic()
	names, err := files.ReadDir("cases")
	must(err)
	for _, name := range names {
		text, err := files.ReadFile("cases/" + name.Name())
		must(err)
		if writes {
			text, err = os.ReadFile(filepath.Join(folder, name.Name()))
			must(err)
		}
		cases := strings.Split(string(text), "\ncase ")
		for i, one := range cases[1:] {
			title, body, _ := strings.Cut(one, "\n")
			api := strings.TrimSuffix(name.Name(), ".txt")
			report.Run(api+"."+title, func() error {
				prefix := fmt.Sprintf("%s-%s-%d-", api, title, time.Now().UnixMilli()%1e7)
				if api == "groups" || api == "transactions" {
					prefix = cluster.together(prefix)
				}
				run := &caseRun{cluster: cluster, prefix: prefix, kept: map[string]string{}}
				err := run.run(body)
				cases[i+1] = title + "\n" + strings.Join(run.lines, "\n")
				return err
			})
		}
		if writes {
			must(os.WriteFile(filepath.Join(folder, name.Name()), []byte(strings.Join(cases, "\ncase ")), 0o644))
		}
	}
	report.Done()
}

// run takes a case line by line. An answer that is longer than a line goes on in the next ones, which are indented.
func (c *caseRun) run(body string) (err error) {
	lines := strings.Split(body, "\n")
	defer func() {
		if problem := recover(); problem != nil {
			err = fmt.Errorf("%v", problem)
			c.lines = lines
		}
	}()
	for i := 0; i < len(lines); i++ {
		line := lines[i]
		for i+1 < len(lines) && strings.HasPrefix(lines[i+1], "  ") {
			i++
			line += " " + strings.TrimSpace(lines[i])
		}
		if strings.HasPrefix(line, "< ") || strings.HasPrefix(line, "! ") {
			continue
		}
		c.lines = append(c.lines, wrapped(line)...)
		sign, rest, _ := strings.Cut(line, " ")
		switch sign {
		case ">":
			expected := ""
			for i+1 < len(lines) && (strings.HasPrefix(lines[i+1], "< ") || strings.HasPrefix(lines[i+1], "  ")) {
				i++
				expected += " " + strings.TrimPrefix(strings.TrimSpace(lines[i]), "< ")
			}
			var differences []string
			for at := i + 1; at < len(lines) && strings.HasPrefix(lines[at], "! "); at++ {
				differences = append(differences, strings.TrimPrefix(lines[at], "! "))
			}
			c.step(rest, expected, differences)
		case "keep":
			name, place, _ := strings.Cut(rest, " ")
			if c.last[place] == "" {
				panic(fmt.Sprintf("no %s in %v", place, c.last))
			}
			c.kept[name] = plain(word(c.last[place]))
		case "topic":
			c.create(strings.Fields(rest))
		case "wait":
			time.Sleep(pause)
		}
	}
	if c.wrong != nil {
		return fmt.Errorf("%s", strings.Join(c.wrong, "; "))
	}
	return nil
}

// step sends a request and compares the answer.
func (c *caseRun) step(line, expected string, differences []string) {
	name, rest, _ := strings.Cut(line, " ")
	version, rest, _ := strings.Cut(rest, " ")
	request := requestOf(name)
	number, err := strconv.Atoi(version)
	must(err)
	broker := int32(0)
	if to, found := strings.CutPrefix(rest, "to "); found {
		broker = int32(to[0] - '0')
		rest = to[2:]
	}
	from, _, err := parse(rest)
	must(err)
	c.fill(reflect.ValueOf(request).Elem(), from)
	request.SetVersion(int16(number))
	if broker == 0 {
		broker = c.broker(request)
	}
	found, raw := c.answer(broker, request)
	c.last = leaves(raw)
	if writesMetadata(request) {
		c.awaitMetadata()
	}
	if expected == "" || writes && againstKafka {
		c.lines = append(c.lines, wrapped("< "+text(found))...)
		return
	}
	c.lines = append(c.lines, wrapped("< "+strings.TrimSpace(expected))...)
	wanted, _, err := parse(expected)
	must(err)
	told := leaves(wanted)
	if writes {
		_, left := explained(differences, differing(told, leaves(found)))
		for _, difference := range differences {
			if used, _ := explained([]string{difference}, differing(told, leaves(found))); used[0] {
				c.lines = append(c.lines, "! "+difference)
			}
		}
		for _, difference := range left {
			c.lines = append(c.lines, "! "+difference+" # open")
		}
		return
	}
	for _, difference := range differences {
		c.lines = append(c.lines, "! "+difference)
	}
	here := differing(told, leaves(found))
	if !againstKafka {
		used, left := explained(differences, here)
		here = left
		for i, known := range differences {
			if !used[i] {
				here = append(here, "no more: "+known)
			}
		}
	}
	if len(here) > 0 {
		c.wrong = append(c.wrong, fmt.Sprintf("%s: %s", line, strings.Join(here, ", ")))
	}
}

// explained says which of the known differences are there, and what they leave unexplained.
func explained(known, here []string) (used []bool, left []string) {
	used = make([]bool, len(known))
	for _, difference := range here {
		at := slices.IndexFunc(known, func(line string) bool {
			place, _, _ := strings.Cut(line, " # ")
			parts := strings.Split(place, "*")
			rest, begins := strings.CutPrefix(difference, parts[0])
			for _, part := range parts[1:] {
				_, after, found := strings.Cut(rest, part)
				begins, rest = begins && found, after
			}
			return begins && (rest == "" || strings.HasSuffix(place, "*"))
		})
		if at < 0 {
			left = append(left, difference)
			continue
		}
		used[at] = true
	}
	return used, left
}

// differing gives the places at which an answer is not the expected one, with what is there. Of what is missing, or is there in
// addition, it gives the outermost place.
func differing(expected, found map[string]string) []string {
	places := maps.Clone(expected)
	maps.Copy(places, found)
	var all []string
	outer := "-"
	for _, place := range slices.Sorted(maps.Keys(places)) {
		kafkas, ours := expected[place], found[place]
		// A message where Kafka has none serves everybody.
		isWelcome := strings.HasSuffix(place, "Message") && ours == "…"
		if kafkas == ours || isWelcome || strings.HasPrefix(place, outer) {
			continue
		}
		if kafkas == "" || ours == "" {
			outer = place
		}
		all = append(all, fmt.Sprintf("%s=%s", place, cmp.Or(ours, "none")))
	}
	return all
}

// answer asks until the broker has what it needs: coordinators load, and topics take a moment. It gives the answer without and with
// the names that brokers make up.
func (c *caseRun) answer(broker int32, request kmsg.Request) (value, value) {
	for attempt := 0; ; attempt++ {
		response, instead := c.ask(broker, request)
		if instead != "" {
			return word(instead), word(instead)
		}
		found := c.structure(reflect.ValueOf(response).Elem())
		if !early.MatchString(text(found)) || attempt == 40 {
			c.isRaw = true
			raw := c.structure(reflect.ValueOf(response).Elem())
			c.isRaw = false
			return found, raw
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func requestOf(name string) kmsg.Request {
	for key := range int16(100) {
		if request := kmsg.RequestForKey(key); request != nil && strings.EqualFold(kmsg.NameForKey(key), name) {
			return request
		}
	}
	panic("no API " + name)
}

// create makes a topic whose partitions are all on broker 1, and waits until every broker knows it and broker 1 leads them.
func (c *caseRun) create(words []string) {
	count, err := strconv.Atoi(words[1])
	must(err)
	request := kmsg.NewPtrCreateTopicsRequest()
	request.SetVersion(5)
	request.TimeoutMillis = 30_000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = c.long(words[0]), -1, -1
	for partition := range count {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(partition), Replicas: []int32{1}})
	}
	for _, setting := range append(words[2:], "min.insync.replicas=1") {
		name, value, _ := strings.Cut(setting, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	request.Topics = append(request.Topics, topic)
	response, _ := c.ask(1, request)
	if code := response.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode; code != 0 {
		panic(fmt.Sprintf("%s cannot be created: error %d", topic.Topic, code))
	}
	c.awaitMetadata()
	list := kmsg.NewPtrListOffsetsRequest()
	list.SetVersion(6)
	asked := kmsg.NewListOffsetsRequestTopic()
	asked.Topic = topic.Topic
	for partition := range count {
		one := kmsg.NewListOffsetsRequestTopicPartition()
		one.Partition, one.Timestamp = int32(partition), -1
		asked.Partitions = append(asked.Partitions, one)
	}
	list.Topics = append(list.Topics, asked)
	for range 200 {
		response, _ := c.ask(1, list)
		partitions := response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions
		if !slices.ContainsFunc(partitions, func(one kmsg.ListOffsetsResponseTopicPartition) bool { return one.ErrorCode != 0 }) {
			return
		}
		time.Sleep(20 * time.Millisecond)
	}
	panic("no leader of " + topic.Topic)
}

// long gives a name of the case what makes it its own, and what was kept.
func (c *caseRun) long(name string) string {
	if kept, found := c.kept[strings.TrimPrefix(name, "@")]; found && strings.HasPrefix(name, "@") {
		return kept
	}
	return strings.ReplaceAll(name, "$", c.prefix)
}

// short is the opposite.
func (c *caseRun) short(name string) string {
	name = strings.ReplaceAll(name, c.prefix, "$")
	for _, kept := range slices.Sorted(maps.Keys(c.kept)) {
		if len(c.kept[kept]) > 3 && name == c.kept[kept] {
			return "@" + kept
		}
	}
	if c.isRaw {
		return name
	}
	return madeUp.ReplaceAllString(name, "#")
}

// id is that of a topic, or one that is written out.
func (c *caseRun) id(name string) [16]byte {
	if !strings.Contains(name, "$") && !strings.HasPrefix(name, "_") {
		return idOf(name)
	}
	if _, found := c.ids[c.long(name)]; !found {
		c.learn()
	}
	id, found := c.ids[c.long(name)]
	if !found {
		panic("no topic " + name)
	}
	return id
}

func (c *caseRun) named(id [16]byte) string {
	if text := strings.TrimLeft(fmt.Sprintf("%x", id), "0"); len(text) < 4 {
		return "id" + text
	}
	if _, found := c.names[id]; !found {
		c.learn()
	}
	if name, found := c.names[id]; found {
		return c.short(name)
	}
	return "#"
}

// bytes are a batch of records, `{count:3 ProducerID:@id}`, or text.
func (c *caseRun) bytes(from value) []byte {
	special, isBatch := from.(fields)
	if !isBatch {
		return []byte(c.long(plain(from.(word))))
	}
	number := func(of word) int64 {
		number, err := strconv.ParseInt(c.long(plain(of)), 10, 64)
		must(err)
		return number
	}
	return batch(int(number(special[0].value.(word))), special[1:], number)
}

// wrapped breaks a long line between words.
func wrapped(line string) []string {
	const width = 150
	var lines []string
	for len(line) > width {
		at := strings.LastIndex(line[:width], " ")
		if at < 4 {
			break
		}
		lines = append(lines, line[:at])
		line = "  " + line[at+1:]
	}
	return append(lines, line)
}
