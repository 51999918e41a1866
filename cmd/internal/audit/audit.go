// Package audit writes the audit log: a line of JSON for each write and each operator's request of a client of this server.
// Fields and operations that Apache ZooKeeper's audit log also has keep their names.
package audit

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// mostWaiting is how many writes wait in memory for the disk. Beyond it they are only counted, and a line says how many.
const mostWaiting = 100_000

// Log is an audit log. Its goroutine ends with Close.
type Log struct {
	log   *slog.Logger
	ended chan struct{}
	some  chan struct{} // signalled: there are entries, or the log is closed

	mu      sync.Mutex // guards all below
	waiting []entry
	missing int
	closed  bool
	next    *os.File // see Switch

	file *os.File // of the goroutine
}

// entry is a write, and when this server learned its outcome.
type entry struct {
	at time.Time
	*core.Audited
}

// Open opens the file, to which lines are added. It is made if it is missing, and only its owner may read it.
func Open(name string, log *slog.Logger) (*Log, error) {
	file, err := OpenFile(name)
	if err != nil {
		return nil, err
	}
	l := &Log{log: log, file: file, ended: make(chan struct{}), some: make(chan struct{}, 1)}
	go l.write()
	return l, nil
}

// OpenFile opens a file as Open does, for Switch.
func OpenFile(name string) (*os.File, error) {
	return os.OpenFile(name, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
}

// Add notes a write. It does not wait for the disk.
func (l *Log) Add(a *core.Audited) {
	l.mu.Lock()
	if len(l.waiting) < mostWaiting {
		l.waiting = append(l.waiting, entry{time.Now(), a})
	} else {
		l.missing++
	}
	l.mu.Unlock()
	l.signal()
}

// Switch makes the log continue in a result of OpenFile, and close its old file. It must not be called after Close.
func (l *Log) Switch(file *os.File) {
	l.mu.Lock()
	unused := l.next
	l.next = file
	l.mu.Unlock()
	if unused != nil {
		_ = unused.Close()
	}
	l.signal()
}

func (l *Log) signal() {
	select {
	case l.some <- struct{}{}:
	default:
	}
}

// Close writes what waits, and closes the file.
func (l *Log) Close() error {
	l.mu.Lock()
	l.closed = true
	l.mu.Unlock()
	l.signal()
	<-l.ended
	return l.file.Close()
}

// write is the goroutine.
func (l *Log) write() {
	defer close(l.ended)
	for failed := false; ; {
		<-l.some
		l.mu.Lock()
		batch, missing, closed, next := l.waiting, l.missing, l.closed, l.next
		l.waiting, l.missing, l.next = nil, 0, nil
		l.mu.Unlock()
		if next != nil {
			_ = l.file.Close() // a failed write was reported when it happened
			l.file = next
		}
		var text []byte
		if failed { // the last line may be cut off
			text = append(text, '\n')
		}
		for _, one := range batch {
			text = appendLines(text, one)
		}
		if missing > 0 {
			text = fmt.Appendf(text, "{\"time\":%q,\"missing\":%d}\n", now(time.Now()), missing)
		}
		if len(batch)+missing > 0 {
			err := l.append(text)
			if err != nil {
				l.miss(len(batch) + missing)
			}
			if err != nil && !failed {
				l.log.Error("the audit log cannot be written", "error", err)
			}
			failed = err != nil
		}
		if closed {
			return
		}
	}
}

// miss counts writes that the file lacks. The next line that can be written says how many they are.
func (l *Log) miss(writes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.missing += writes
}

// append writes to the file with the name of the log. If that file was moved away or deleted, a new one is made.
func (l *Log) append(text []byte) error {
	there, err := os.Stat(l.file.Name())
	if own, ownErr := l.file.Stat(); errors.Is(err, fs.ErrNotExist) || err == nil && ownErr == nil && !os.SameFile(there, own) {
		file, err := OpenFile(l.file.Name())
		if err != nil {
			return err
		}
		_ = l.file.Close() // logrotate has renamed it, and may compress it
		l.file = file
	}
	_, err = l.file.Write(text)
	return err
}

// line is one line of the log.
type line struct {
	Time      string `json:"time"`
	Zxid      string `json:"zxid,omitempty"`
	Session   string `json:"session"`
	User      string `json:"user,omitempty"`
	IP        string `json:"ip,omitempty"`
	Frontend  string `json:"frontend,omitempty"` // the plugin through which the client came
	Operation string `json:"operation"`
	Request   string `json:"request,omitempty"` // what exactly an operator asked for
	Path      string `json:"znode,omitempty"`
	Type      string `json:"znode_type,omitempty"`
	ACL       string `json:"acl,omitempty"`
	Multi     bool   `json:"multi,omitempty"` // a part of a multi
	Result    string `json:"result"`          // success or failure
	Error     string `json:"error,omitempty"`
	Lease     int64  `json:"lease,omitempty"`
	Reason    string `json:"reason,omitempty"` // why a validator or this server refused the write
}

var operations = map[sdk.OpKind]string{
	sdk.OpCreate: "create", sdk.OpCreate2: "create", sdk.OpCreateContainer: "create", sdk.OpCreateTTL: "create",
	sdk.OpDelete: "delete", sdk.OpSetData: "setData", sdk.OpSetACL: "setAcl", sdk.OpCheck: "check", sdk.OpReconfig: "reconfig",
	sdk.OpMulti: "multiOperation",
}

var types = map[sdk.CreateMode]string{
	sdk.ModePersistent: "persistent", sdk.ModeEphemeral: "ephemeral", sdk.ModePersistentSequential: "persistent_sequential",
	sdk.ModeEphemeralSequential: "ephemeral_sequential", sdk.ModeContainer: "container", sdk.ModeTTL: "persistent_with_ttl",
	sdk.ModeTTLSequential: "persistent_sequential_with_ttl",
}

// appendLines adds the lines of a write: one for each operation of a multi, and for each ephemeral node that ended with its
// session.
func appendLines(text []byte, e entry) []byte {
	common := line{Time: now(e.at), Session: fmt.Sprintf("%#x", uint64(e.Session)), Frontend: e.Frontend, Reason: e.Reason}
	if e.Reply.Zxid != 0 {
		common.Zxid = fmt.Sprintf("%#x", uint64(e.Reply.Zxid))
	}
	common.User, common.IP = people(e.Who)
	if e.Operation != "" {
		return appendLine(text, common.ofOperator(e.Audited))
	}
	for _, path := range e.Ended {
		ended := common
		ended.Operation, ended.Path, ended.Type, ended.Result = "ephemeralZNodeDeletionOnSessionCloseOrExpire", path, "ephemeral", "success"
		text = appendLine(text, &ended)
	}
	if e.Ended != nil {
		return text
	}
	if e.Op.Kind != sdk.OpMulti || e.Reply.Code != sdk.OK || len(e.Reply.Result.Multi) != len(e.Op.Ops) {
		if granted := e.Reply.Result.Attributes; granted != nil {
			common.Lease = granted.Lease
		}
		return appendLine(text, common.of(&e.Op, e.Reply.Code, e.Reply.Result.Path))
	}
	common.Multi = true
	for i := range e.Op.Ops {
		result := &e.Reply.Result.Multi[i]
		code := result.Code
		if code == sdk.OK && result.Kind == sdk.OpError { // another operation has failed
			code = sdk.CodeRuntimeInconsistency
		}
		text = appendLine(text, common.of(&e.Op.Ops[i], code, result.Path))
	}
	return text
}

// of is the line of one operation. made is the path of a node that was created.
func (l line) of(op *sdk.Op, code sdk.Code, made string) *line {
	l.Operation, l.Path, l.Result = cmp.Or(operations[op.Kind], op.Kind.String()), op.Path, "success"
	if op.Lease > 0 {
		l.Lease = op.Lease
	}
	switch op.Kind {
	case sdk.OpPut:
		l.Path, l.ACL = cmp.Or(made, op.Path), acl(op.ACL)
	case sdk.OpCreate, sdk.OpCreate2, sdk.OpCreateContainer, sdk.OpCreateTTL:
		l.Type = types[op.Mode]
		if made != "" {
			l.Path = made
		}
		l.ACL = acl(op.ACL)
	case sdk.OpSetACL:
		l.ACL = acl(op.ACL)
	}
	if code != sdk.OK {
		l.Result, l.Error = "failure", code.Error()
	}
	return &l
}

// ofOperator returns the line of an operator's request.
func (l line) ofOperator(a *core.Audited) *line {
	l.Operation, l.Request, l.Result = a.Operation, a.Request, "success"
	if a.Reason != "" {
		l.Result = "failure"
	}
	if a.Reply.Code != sdk.OK {
		l.Error = a.Reply.Code.Error()
		l.Reason = strings.TrimPrefix(strings.TrimPrefix(l.Reason, l.Error), ": ")
	}
	return &l
}

func appendLine(text []byte, l *line) []byte {
	encoded, err := json.Marshal(l)
	if err != nil {
		panic(err) // it has texts only
	}
	return append(append(text, encoded...), '\n')
}

func now(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// people are the users of a connection, separated by commas, and its address. Hashes of passwords are left out.
func people(who []sdk.Identity) (users, address string) {
	var list []string
	for _, id := range who {
		switch shown := id.Shown(); {
		case id.Scheme == "ip":
			address = id.ID
		case id == sdk.Anyone:
		case shown.ID == "":
			list = append(list, shown.Scheme)
		default:
			list = append(list, shown.Scheme+":"+shown.ID)
		}
	}
	return strings.Join(list, ","), address
}

func acl(list []sdk.ACL) string {
	entries := make([]string, len(list))
	for i, entry := range list {
		id := entry.Masked()
		entries[i] = id.Scheme + ":" + id.ID + ":" + permissions(entry.Perms)
	}
	return strings.Join(entries, ",")
}

func permissions(p sdk.Perm) string {
	var text strings.Builder
	for _, one := range []struct {
		perm   sdk.Perm
		letter byte
	}{{sdk.PermCreate, 'c'}, {sdk.PermDelete, 'd'}, {sdk.PermRead, 'r'}, {sdk.PermWrite, 'w'}, {sdk.PermAdmin, 'a'}} {
		if p&one.perm != 0 {
			text.WriteByte(one.letter)
		}
	}
	return text.String()
}
