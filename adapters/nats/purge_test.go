package nats_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// holds waits until the stream has just these messages, each as its subject without the prefix, and its data.
func holds(t *testing.T, url string, want ...string) {
	t.Helper()
	js := jetStream(t, connect(t, url))
	var got []string
	defer func() {
		if t.Failed() {
			t.Logf("the stream has %q, want %q", got, want)
		}
	}()
	await(t, "the stream has the messages", func() bool {
		s, err := askForStream(t, js)
		got = nil
		for msg := new(jetstream.RawStreamMsg); err == nil; {
			if msg, err = s.GetMsg(t.Context(), msg.Sequence+1, jetstream.WithGetMsgSubject(">")); err == nil && !strings.Contains(msg.Subject, "zookeeper") {
				got = append(got, strings.TrimSpace(fmt.Sprintf("%s %s", strings.TrimPrefix(msg.Subject, "grove."), msg.Data)))
			}
		}
		return slices.Equal(got, want)
	})
}

// Purged messages stay away after a restart, the changes after them are published, and a stream that is lost is filled
// again.
func TestPurgedMessagesStayAway(t *testing.T) {
	all := []string{"created.a 1", "created.secret 2", "changed.secret 3", "created.later 4"}
	for name, test := range map[string]struct {
		subject string // to purge; empty to delete the stream
		want    []string
	}{
		"the end":    {"grove.*.secret", []string{"created.a 1", "gap", "created.later 4"}},
		"everything": {"grove.>", []string{"gap", "created.later 4"}},
		"the start":  {"grove.*.a", all[1:]},
		"lost":       {"", all},
	} {
		natstest.Subtest(t, name, func(t *testing.T) {
			node, url := openNode(t, feed.Limits{}), startServer(t, nil).ClientURL()
			w := openWriter(t, node)
			w.create("/a", "1")
			w.create("/secret", "2")
			w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/secret", Data: []byte("3")})
			a := start(t, node, grants, map[string]any{"url": url})
			holds(t, url, all[:3]...)
			a.stop()
			request, body := "$JS.API.STREAM.PURGE.GROVE", fmt.Sprintf(`{"filter":%q}`, test.subject)
			if test.subject == "" {
				request, body = "$JS.API.STREAM.DELETE.GROVE", ""
			}
			if reply, _ := ask(t, connect(t, url), request, body); reply["success"] != true {
				t.Fatal(reply)
			}
			w.create("/later", "4")
			defer start(t, node, grants, map[string]any{"url": url}).stop()
			holds(t, url, test.want...)
		})
	}
}

// loseMessages leaves a stream as a power cut can: its index names messages that its file lacks, from the first with
// subject.
func loseMessages(t *testing.T, dir, subject string) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "jetstream/*/streams/GROVE/msgs/1.blk"))
	if len(files) != 1 {
		t.Fatalf("files of messages: %v", files)
	}
	data, err := os.ReadFile(files[0])
	if err == nil {
		const recordHeader = 22
		err = os.Truncate(files[0], int64(bytes.Index(data, []byte(subject))-recordHeader))
	}
	if err != nil {
		t.Fatal(err)
	}
}

// Lost messages are published again, although the stream looks as if they had been purged. On the operator's own server they
// may have been, so only the present data returns.
func TestMessagesBehindTheIndexArePublishedAgain(t *testing.T) {
	write := func(t *testing.T) (sdk.Host, []string) {
		node := openNode(t, feed.Limits{})
		w := openWriter(t, node)
		w.create("/a", "1")
		w.create("/b", "2")
		w.create("/c", "3")
		w.do(sdk.Op{Kind: sdk.OpSetData, Path: "/b", Data: []byte("4")})
		return node, []string{"created.a 1", "created.b 2", "created.c 3", "changed.b 4"}
	}
	natstest.Subtest(t, "embedded", func(t *testing.T) {
		node, all := write(t)
		dir := t.TempDir()
		a, url := embeddedAdapter(t, node, map[string]any{"store_dir": dir})
		holds(t, url, all...)
		a.stop()
		loseMessages(t, dir, "grove.created.b")
		a, url = embeddedAdapter(t, node, map[string]any{"store_dir": dir})
		defer a.stop()
		holds(t, url, all...)
	})
	natstest.Subtest(t, "own", func(t *testing.T) {
		node, all := write(t)
		dir := t.TempDir()
		ns := startServer(t, func(o *server.Options) { o.StoreDir = dir })
		a := start(t, node, grants, map[string]any{"url": ns.ClientURL(), "data": "all"})
		holds(t, ns.ClientURL(), all...)
		a.stop()
		ns.Shutdown()
		ns.WaitForShutdown()
		loseMessages(t, dir, "grove.created.b")
		url := startServer(t, func(o *server.Options) { o.StoreDir = dir }).ClientURL()
		defer start(t, node, grants, map[string]any{"url": url, "data": "all"}).stop()
		holds(t, url, "created.a 1", "created.b", "created.c 3", "changed.b 4")
	})
}

// When a node becomes private, its values leave the embedded stream. The messages without data, and other nodes, stay.
func TestOldValuesOfPrivateNodesAreErased(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{})
		w := openWriter(t, node)
		settings := map[string]any{"store_dir": t.TempDir()}
		a, url := embeddedAdapter(t, node, settings)
		set := func(path, data string) { w.do(sdk.Op{Kind: sdk.OpSetData, Path: path, Data: []byte(data)}) }
		acl := func(path string, acl []sdk.ACL) { w.do(sdk.Op{Kind: sdk.OpSetACL, Path: path, ACL: acl}) }
		w.create("/a", "secret")
		w.create("/a/child", "shown")
		w.create("/b", "secret")
		set("/a", "secret")
		// A publisher that is late would withhold the values, and leave nothing to erase.
		holds(t, url, "created.a secret", "created.a.child shown", "created.b secret", "changed.a secret")
		acl("/a", nobody)
		set("/a", "withheld")
		acl("/a", nobody)
		acl("/a", anyone)
		set("/a", "public")
		rest := []string{"acl.a", "changed.a", "acl.a", "acl.a", "changed.a public"}
		holds(t, url, slices.Concat([]string{"created.a.child shown", "created.b secret"}, rest)...)
		a.stop()
		acl("/b", nobody)
		a, url = embeddedAdapter(t, node, settings)
		defer a.stop()
		holds(t, url, slices.Concat([]string{"created.a.child shown"}, rest, []string{"acl.b"})...)
	})
}

// Snapshot messages go too, and also if the change log has lost the change of the ACL.
func TestOldValuesAreErasedAfterAGap(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{Bytes: 1})
		w := openWriter(t, node)
		w.create("/a", "secret")
		w.create("/b", "")
		w.create("/c", "")
		settings := map[string]any{"store_dir": t.TempDir(), "paths": []string{"/a"}}
		a, url := embeddedAdapter(t, node, settings)
		holds(t, url, "gap", "snapshot.a secret", "snapshot")
		a.stop()
		w.do(sdk.Op{Kind: sdk.OpSetACL, Path: "/a", ACL: nobody})
		w.create("/d", "")
		w.create("/e", "")
		a, url = embeddedAdapter(t, node, settings)
		defer a.stop()
		holds(t, url, "gap", "snapshot", "gap", "snapshot.a", "snapshot")
	})
}
