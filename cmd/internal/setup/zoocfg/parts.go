package zoocfg

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/setup/imported"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

const (
	fourLetterWords = "zookeeper.4lw.commands.whitelist"
	readOnlyMode    = "readonlymode.enabled"
)

// node translates the id and the data folder. Grove gets a separate folder beside ZooKeeper's files, which it does not read.
func (t *translation) node() error {
	if t.id != "" {
		t.set("node.id", t.id, "myid")
	}
	data, ok := t.take("dataDir")
	if !ok || data.value == "" {
		return fmt.Errorf("%s: dataDir is missing; keys are case-sensitive", t.name)
	}
	t.set("data.dir", filepath.Join(data.value, "grove"), "dataDir")
	t.note(data, "data.dir is the folder grove in it; 'grove snapshot restore --zookeeper' copies the data there")
	return nil
}

// sessions is how long a session may wish to live: two and twenty ticks, unless it is said outright.
func (t *translation) sessions() error {
	tick, told, err := t.number("tickTime", 3000)
	if err != nil {
		return err
	}
	if told && tick <= 0 {
		return fmt.Errorf("%s: tickTime must be more than 0", t.name)
	}
	var limits []int
	usesTick := false
	for _, bound := range []struct {
		key, from string
		ticks     int
	}{{"session.min_timeout", "minSessionTimeout", 2}, {"session.max_timeout", "maxSessionTimeout", 20}} {
		millis, told, err := t.number(bound.from, -1)
		if err != nil {
			return err
		}
		from := bound.from
		if !told || millis == -1 {
			millis, from = bound.ticks*tick, "tickTime"
		}
		if millis < 1 {
			e, _ := t.get(from)
			t.note(e, "%s is 1ms, because it must be more than 0", bound.key)
		}
		usesTick = usesTick || from == "tickTime"
		limits = append(limits, millis)
		t.set(bound.key, (time.Duration(max(millis, 1)) * time.Millisecond).String(), from)
	}
	if e, ok := t.get("tickTime"); ok && !usesTick {
		t.note(e, "left out: both session time-outs are set, and time-outs between nodes follow cluster.election_timeout")
	}
	if limits[0] > limits[1] {
		return fmt.Errorf("%s: minSessionTimeout is %d ms, and maxSessionTimeout only %d ms", t.name, limits[0], limits[1])
	}
	return nil
}

// clients is what clients may do, and how many.
func (t *translation) clients() error {
	t.words()
	if n, ok := t.positive("zookeeper.nio.sessionlessCnxnTimeout"); ok {
		t.set("zookeeper.handshake_timeout", (time.Duration(n) * time.Millisecond).String(), "nio.sessionlessCnxnTimeout")
	}
	if n, ok := t.property("zookeeper.maxCnxns"); ok {
		t.set("zookeeper.max_connections", max(n, 0), "maxCnxns")
	}
	n, ok, err := t.number("maxClientCnxns", 0)
	if err != nil {
		return err
	}
	if ok {
		t.set("zookeeper.max_per_address", max(n, 0), "maxClientCnxns")
	}
	t.frame()
	return nil
}

// frame is the longest request, within the limits of Grove.
func (t *translation) frame() {
	const least = 1 << 10
	name := "jute.maxbuffer"
	_, isProperty := t.get(name)
	if e, inFile := t.get(prefix + name); !isProperty && inFile && !e.java {
		name = e.name
		t.note(e, "Grove takes it, although ZooKeeper reads it only from the command line of Java")
	} else if !isProperty && t.isPulsar() {
		t.set("zookeeper.max_frame", pulsarFrame, "Pulsar's scripts")
		t.out.Notes = append(t.out.Notes, imported.Note{Where: t.name, Text: "this looks like Pulsar's file, so zookeeper.max_frame is the 10 MiB that its scripts set"})
	}
	n, ok := t.property(name)
	if !ok {
		return
	}
	allowed := min(max(n, least), wire.HighestFrameLimit)
	if allowed != n {
		e, _ := t.get(name)
		t.note(e, "zookeeper.max_frame is %d bytes instead of %d, because it must be between %d and %d",
			allowed, n, least, wire.HighestFrameLimit)
	}
	t.set("zookeeper.max_frame", allowed, "jute.maxbuffer")
}

// pulsarFrame is the value of jute.maxbuffer with which Pulsar's scripts start ZooKeeper and its clients.
const pulsarFrame = 10 << 20

// isPulsar reports whether the file has two of the three marks of Pulsar's: its name, its data folder and its admin port.
func (t *translation) isPulsar() bool {
	dir, _ := t.get("dataDir")
	port, _ := t.get(adminPort)
	hasName, hasDir, hasPort := t.name == "zookeeper.conf", dir.value == "data/zookeeper", port.value == "9990"
	return hasName && (hasDir || hasPort) || hasDir && hasPort
}

// words translates the list of four-letter words. ZooKeeper always answers srvr, and isro in read-only mode.
func (t *translation) words() {
	list, ok := t.take(fourLetterWords)
	if !ok {
		return
	}
	var words, others []string
	for word := range strings.SplitSeq(list.value, ",") {
		switch word = strings.TrimSpace(word); {
		case word == "" || slices.Contains(words, word):
		case zookeeper.CheckWords([]string{word}) == nil:
			words = append(words, word)
		default:
			others = append(others, word)
		}
	}
	if len(others) > 0 {
		t.note(list, "%s left out: Grove has no such four-letter word", strings.Join(others, ", "))
	}
	always := []string{"srvr"}
	if readOnly, _ := t.truth(readOnlyMode); readOnly {
		always = append(always, "isro")
	}
	for _, word := range always {
		if !slices.Contains(words, word) {
			words = append(words, word)
		}
	}
	if slices.Contains(words, "*") {
		words = []string{"*"}
	}
	t.set("zookeeper.four_letter_words", words, "4lw.commands.whitelist")
}

// disk is when nodes that end by themselves are looked for, and when the log is cut short.
func (t *translation) disk() error {
	if n, ok := t.positive("znode.container.checkIntervalMs"); ok {
		t.set("sweep.interval", (time.Duration(n) * time.Millisecond).String(), "znode.container.checkIntervalMs")
	}
	if n, ok := t.property("zookeeper.snapCount"); ok {
		t.set("snapshot.entries", max(n, 2), "snapCount")
		e, _ := t.get("zookeeper.snapCount")
		t.note(e, "snapshot.entries counts log entries, and an entry can have many writes")
	}
	return nil
}
