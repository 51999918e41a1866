package nats_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/internal/sleep"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
)

func infoOfStream(t *testing.T, conn *client.Conn) *jetstream.StreamInfo {
	t.Helper()
	stream, err := jetStream(t, conn).Stream(untilHang(t), "GROVE")
	if err != nil {
		t.Fatal(err)
	}
	return stream.CachedInfo()
}

// resumeAfter creates the consumer with which an ordered one continues after a message.
func resumeAfter(t *testing.T, conn *client.Conn, last jetstream.Msg, filters ...string) jetstream.Consumer {
	t.Helper()
	meta, err := last.Metadata()
	if err != nil || meta.Sequence.Stream >= 1<<53 {
		t.Fatal(meta, err)
	}
	c, err := jetStream(t, conn).CreateConsumer(untilHang(t), "GROVE", jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: meta.Sequence.Stream + 1, FilterSubjects: filters,
		InactiveThreshold: time.Hour,
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestReaderThatChangesItsStreamGetsAGapOrAnError(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, nil)
		o.write("/open", "1")
		last := takes(t, declare(t, o.connect("ann"), "old", "grove.*.open"), "created.open=1")
		if first := infoOfStream(t, o.connect("")).State.FirstSeq; first != 1 {
			t.Errorf("the cluster's first stream begins at %d", first)
		}
		ann := o.connect("ann")
		o.setStream("ann", "/open")
		await(t, "the account's clients must reconnect", ann.IsClosed)
		reader := resumeAfter(t, o.connect("ann"), last)
		takes(t, reader, "created.open=1", "gap=")
		o.write("/open", "2")
		last = takes(t, reader, "changed.open=2")

		reader = resumeAfter(t, o.connect("ann"), last) // in the same stream
		sleep.For(t.Context(), 2*time.Second)
		o.write("/open", "3")
		takes(t, reader, "changed.open=3")

		_, err := resumeAfter(t, o.connect(""), last).Next(jetstream.FetchMaxWait(patience))
		if !errors.Is(err, jetstream.ErrConsumerDeleted) {
			t.Errorf("back on the shared stream, the reader gets %v", err)
		}
	})
}

func TestReaderResumesWithAGapAfterDamage(t *testing.T) {
	for damaged, want := range map[string][]string{
		"the folder": {"created.kept=second", "gap.kept="},
		"first":      {"created.kept=second", "gap.kept="},
		"second":     {"gap.kept="},
	} {
		natstest.Run(t, func(t *testing.T) {
			dir := t.TempDir()
			o := openTeams(t, map[string]any{"store_dir": dir, "paths": []string{"/a", "/kept", "/b"}})
			o.write("/a", "first")
			o.write("/kept", "second")
			o.write("/b", "1")
			o.write("/b", "2")
			old := declare(t, o.connect(""), "old", "grove.changed.b")
			last := takes(t, old, "changed.b=2")
			err := jetStream(t, o.connect("")).DeleteConsumer(untilHang(t), "GROVE", "old")
			o.adapter.stop()
			block := filepath.Join(dir, "jetstream/$G/streams/GROVE/msgs/1.blk")
			stored, unread := os.ReadFile(block)
			err = errors.Join(err, unread, os.WriteFile(block, bytes.Replace(stored, []byte(damaged), bytes.ToUpper([]byte(damaged)), 1), 0o600))
			if damaged == "the folder" {
				err = errors.Join(err, os.RemoveAll(filepath.Join(dir, "jetstream")))
			}
			if err != nil {
				t.Fatal(err)
			}
			o.serve(map[string]any{"store_dir": dir, "paths": []string{"/a", "/kept"}}) // so fewer messages come back
			keepsValues(t, o.connect(""), "first", "second")
			reader := resumeAfter(t, o.connect(""), last, "grove.*.kept")
			takes(t, reader, want...)
			o.write("/kept", "new")
			takes(t, reader, "changed.kept=new")
		})
	}
}

func TestSubjectsOfAStreamFitItsMemory(t *testing.T) {
	for login, c := range map[string]struct {
		root   string
		memory int // for about 40 subjects
	}{"": {"open", 16_000}, "ann": {"red", 64_000}} {
		natstest.Run(t, func(t *testing.T) {
			o := openTeams(t, map[string]any{"memory": c.memory})
			o.setStream("ann")
			conn := o.connect(login)
			away, idle := declare(t, conn, "away", "grove.*."+c.root+".same"), declare(t, conn, "idle", "grove.*."+c.root+".rare")
			current := declare(t, conn, "current", "grove.*."+c.root+".locks.*")
			for range 60 {
				o.write("/"+c.root+"/same", "")
			}
			for i := range 80 {
				o.write(fmt.Sprint("/", c.root, "/locks/", i), "")
				takes(t, current, fmt.Sprint("created.", c.root, ".locks.", i, "="))
				if state := infoOfStream(t, conn).State; state.NumSubjects > 45 || i < 20 && state.Msgs < 60 {
					t.Fatalf("after %d locks the stream has %d subjects in %d messages", i, state.NumSubjects, state.Msgs)
				}
			}
			takes(t, away, "gap."+c.root+".same=")
			o.write("/"+c.root+"/rare", "")
			takes(t, idle, "created."+c.root+".rare=")
		})
	}
}

func TestExistingAndFilledStreamsFitTheMemory(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		o := openTeams(t, map[string]any{"store_dir": dir, "memory": 48_000})
		declare(t, o.connect(""), "away", "grove.*.n0")
		for i := range 100 {
			o.write(fmt.Sprint("/n", i), "")
		}
		takes(t, declare(t, o.connect(""), "current", "grove.*.n99"), "created.n99=")
		o.adapter.stop()
		o.serve(map[string]any{"store_dir": dir, "memory": 16_000})
		conn := o.connect("")
		await(t, "the stream shrinks", func() bool { return infoOfStream(t, conn).State.NumSubjects <= 50 })
		takes(t, declare(t, conn, "away", "grove.*.n0"), "gap.n0=")

		o.adapter.stop()
		o.serve(map[string]any{"rest": true, "memory": 16_000})
		conn = o.connect("")
		surveyed := infoOfStream(t, conn).State
		takes(t, declare(t, conn, "current", "grove.*.n99"), "created.n99=")
		if filled := infoOfStream(t, conn).State; filled.NumSubjects < 35 || filled.NumSubjects > 41 || filled.FirstSeq != surveyed.FirstSeq {
			t.Errorf("the stream was announced as %+v, and is %+v", surveyed, filled)
		}
		if peak := o.addSubjects(conn, "/more", 30); peak > 45 {
			t.Errorf("the filled stream has grown to %d subjects", peak)
		}
	})
}

func TestExternalStreamRemembersNoIDs(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openWithoutTeams(t, feed.Limits{})
		url := startServer(t, nil).ClientURL()
		await(t, "the adapter publishes", start(t, o.node, []string{"feed", "read"}, map[string]any{"url": url}).publishes)
		if window := infoOfStream(t, connect(t, url)).Config.Duplicates; window > time.Second {
			t.Errorf("the stream remembers ids for %v", window)
		}
	})
}
