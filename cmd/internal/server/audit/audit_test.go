package audit

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open1(t *testing.T, name string) *Log {
	t.Helper()
	l, err := Open(name, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// operationsIn are the operations, paths and results in a file.
func operationsIn(t *testing.T, name string) (list []string) {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		_, rest, _ := strings.Cut(line, `"operation":`)
		list = append(list, strings.TrimSpace(rest))
	}
	return list
}

func same(t *testing.T, got []string, want ...string) {
	t.Helper()
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("the log has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

var transaction = sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
	{Kind: sdk.OpCreate, Path: "/a-", Mode: sdk.ModeEphemeralSequential, ACL: []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "digest", ID: "joe:hash"}}}},
	{Kind: sdk.OpDelete, Path: "/b"},
}}

// Each operation of a transaction has a line. When one fails, none has succeeded.
func TestTransactions(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit.log")
	l := open1(t, name)
	l.Add(&core.Audited{Op: transaction, Reply: sdk.Message{Zxid: 7, Result: sdk.Result{Multi: []sdk.OpResult{
		{Kind: sdk.OpCreate, Path: "/a-0000000001"}, {Kind: sdk.OpDelete},
	}}}})
	l.Add(&core.Audited{Op: transaction, Reply: sdk.Message{Zxid: 8, Result: sdk.Result{Multi: []sdk.OpResult{
		{Kind: sdk.OpError}, {Kind: sdk.OpError, Code: sdk.CodeNoNode},
	}}}})
	l.Add(&core.Audited{Ended: []string{"/a-0000000001"}})
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	same(t, operationsIn(t, name),
		`"create","znode":"/a-0000000001","znode_type":"ephemeral_sequential","acl":"digest:joe:x:r","multi":true,"result":"success"}`,
		`"delete","znode":"/b","multi":true,"result":"success"}`,
		`"create","znode":"/a-","znode_type":"ephemeral_sequential","acl":"digest:joe:x:r","multi":true,"result":"failure","error":"rolled back"}`,
		`"delete","znode":"/b","multi":true,"result":"failure","error":"node does not exist"}`,
		`"ephemeralZNodeDeletionOnSessionCloseOrExpire","znode":"/a-0000000001","znode_type":"ephemeral","result":"success"}`,
	)
}

// An operator's request fails if it has a reason, with or without a code for the client.
func TestOperatorsRequests(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit.log")
	l := open1(t, name)
	l.Add(&core.Audited{Operation: "backup", Request: "begin"})
	l.Add(&core.Audited{Operation: "migrate", Request: "close", Reason: "there is none"})
	l.Add(&core.Audited{
		Operation: "reconfig", Request: "add a\n\"b", Reply: sdk.Message{Code: sdk.CodeNoAuth}, Reason: sdk.CodeNoAuth.Error() + ": no WRITE",
	})
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	same(t, operationsIn(t, name),
		`"backup","request":"begin","result":"success"}`,
		`"migrate","request":"close","result":"failure","reason":"there is none"}`,
		`"reconfig","request":"add a\n\"b","result":"failure","error":"`+sdk.CodeNoAuth.Error()+`","reason":"no WRITE"}`,
	)
}

// alarm is signalled by each message.
type alarm chan struct{}

// Write implements io.Writer.
func (a alarm) Write(p []byte) (int, error) {
	a <- struct{}{}
	return len(p), nil
}

// When the disk has room again, the log says how many writes it lacks.
func TestAFullDisk(t *testing.T) {
	if _, err := os.Stat("/dev/full"); err != nil {
		t.Skip(err)
	}
	name := filepath.Join(t.TempDir(), "audit.log")
	if err := os.Symlink("/dev/full", name); err != nil {
		t.Fatal(err)
	}
	complained := make(alarm, 2)
	l, err := Open(name, slog.New(slog.NewTextHandler(complained, nil)))
	if err != nil {
		t.Fatal(err)
	}
	l.Add(&core.Audited{Op: sdk.Op{Kind: sdk.OpDelete, Path: "/1"}})
	<-complained
	if err := os.Remove(name); err != nil {
		t.Fatal(err)
	}
	l.Add(&core.Audited{Op: sdk.Op{Kind: sdk.OpDelete, Path: "/2"}})
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(name)
	if err != nil || !strings.Contains(string(text), `"znode":"/2"`) || !strings.Contains(string(text), `"missing":1}`) {
		t.Errorf("the log has %q, %v", text, err)
	}
}

// logrotate moves the file away: the next lines come into a new one. Lines are added to a file that is there.
func TestTheFileIsMovedAway(t *testing.T) {
	name := filepath.Join(t.TempDir(), "audit.log")
	first := sdk.Op{Kind: sdk.OpDelete, Path: "/1"}
	for range 2 {
		l := open1(t, name)
		l.Add(&core.Audited{Op: first})
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
	l := open1(t, name)
	if err := os.Rename(name, name+".1"); err != nil {
		t.Fatal(err)
	}
	l.Add(&core.Audited{Op: sdk.Op{Kind: sdk.OpDelete, Path: "/2"}})
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	line := `"delete","znode":"/1","result":"success"}`
	same(t, operationsIn(t, name+".1"), line, line)
	same(t, operationsIn(t, name), `"delete","znode":"/2","result":"success"}`)
}

// A client sends long paths while nothing is written. The log keeps as many as its memory allows, and counts the others.
func TestLongPathsDoNotFillTheMemory(t *testing.T) {
	l := &Log{log: slog.New(slog.DiscardHandler), some: make(chan struct{}, 1)}
	long := &core.Audited{Op: sdk.Op{Kind: sdk.OpCreate, Path: string(make([]byte, 1<<20))}}
	for range 100 {
		l.Add(long)
	}
	if len(l.waiting) != 64 || l.dropped != 36 {
		t.Errorf("%d wait, and %d are dropped", len(l.waiting), l.dropped)
	}
}
