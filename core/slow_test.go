package core

import (
	"log/slog"
	"regexp"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// TestSlowWritesAreLogged: a line has the path, the client and the parts of the time. Many have one line a second.
func TestSlowWritesAreLogged(t *testing.T) {
	out := &logLines{"slow write", make(chan string, 1000)}
	n := openNode(t, Config{ID: "n1", PeerListener: simtest.Listen(t), SlowWrite: time.Nanosecond, Logger: slog.New(slog.NewTextHandler(out, nil))})
	began := time.Now()
	c := openClient(t, n, sdk.Login{Identities: []sdk.Identity{{Scheme: "ip", ID: "192.0.2.7"}}})
	const writes = 100
	for range writes {
		c.must(sdk.Op{Kind: sdk.OpSync, Path: "/slow"})
	}
	most := int(time.Since(began)/slowEvery) + 1
	want := regexp.MustCompile(`room=core path=/slow request=sync took=\S+ queue=\S+ log_write=\S+ replication=\S+ apply=\S+ reply=\S+ client=192.0.2.7\n`)
	if line := <-out.lines; !want.MatchString(line) {
		t.Errorf("logged %s", line)
	}
	if len(out.lines) >= most {
		t.Errorf("%d more lines", len(out.lines))
	}
	var slow slowRequests
	slow.writes.last = time.Now().Add(time.Hour) // no line is due
	slow.logSlow(&session.Slow{Kind: sdk.OpSync})
	if slow.writes.silent != 1 {
		t.Error("a write without a line is not counted")
	}
}

// TestSlowReadsAreLogged: a slow read has a line even right after that of a slow write.
func TestSlowReadsAreLogged(t *testing.T) {
	out := &logLines{"slow read", make(chan string, 10)}
	n := openNode(t, Config{ID: "n1", PeerListener: simtest.Listen(t), SlowWrite: time.Nanosecond, Logger: slog.New(slog.NewTextHandler(out, nil))})
	c := openClient(t, n, sdk.Login{Identities: []sdk.Identity{{Scheme: "ip", ID: "192.0.2.7"}}})
	c.must(sdk.Op{Kind: sdk.OpSync, Path: "/"})
	c.must(sdk.Op{Kind: sdk.OpGetChildren, Path: "/zookeeper"})
	if len(out.lines) != 1 {
		t.Fatalf("%d lines", len(out.lines))
	}
	want := regexp.MustCompile(`path=/zookeeper request=getChildren took=\S+ queue=0s catch_up=\S+ read=\S+ reply=\S+ client=192.0.2.7\n`)
	if line := <-out.lines; !want.MatchString(line) {
		t.Errorf("logged %s", line)
	}
}
