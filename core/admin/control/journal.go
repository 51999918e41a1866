package control

import (
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk"
)

// Outcome describes a request and its result for the audit log.
type Outcome struct {
	By        sdk.Operator
	Carrier   sdk.OpKind // the operation of the client protocol that the request corresponds to
	Operation string     // reconfig, raiseLevel, migrate, backup, endSession, join, frontend, access or moveLeader
	Details   string     // what exactly the operator asked for
	Zxid      int64      // the server's last transaction afterwards; 0 if the request was refused
	Code      sdk.Code   // that the client got
	Failure   string     // why the request was refused or failed; "" if it succeeded
}

// Count says how many requests with one operation have succeeded and failed. It counts the lines of the audit log.
type Count struct {
	Operation         string
	Succeeded, Failed int64
}

var operations = [...]string{opReconfig, opRaiseLevel, opMigrate, opBackup, opEndSession, opJoin, opFrontend, opAccess, opMoveLeader}

const (
	// maxText limits the details and the failure of an Outcome, in bytes. Anybody can send a request of a megabyte.
	maxText = 4 << 10
	// maxTransfers limits the transfers that a journal remembers. It forgets them all beyond that, which costs an extra
	// line each.
	maxTransfers = 1024
)

// journal counts requests and passes them to the audit log.
type journal struct {
	audit func(Outcome)

	mu        sync.Mutex // guards the fields below
	counts    [len(operations)]Count
	transfers map[transfer]struct{} // that already have their line
}

// transfer identifies the many requests with which one session reads a backup, or the changes after it.
type transfer struct {
	session int64
	changes bool
}

// record completes an outcome with the description of its request, counts it and audits it.
func (j *journal) record(o Outcome, request Request) {
	if backup, ok := request.(BackupRequest); ok && o.Failure == "" && backup.Do == BackupEnd && backup.ID == 0 {
		return // the client has only asked whether the server encrypts
	}
	if backup, ok := request.(BackupRequest); ok && o.Failure == "" && j.continues(o.By.Session, backup.Do) {
		return
	}
	operation, details := request.describe()
	o.Operation, o.Details, o.Failure = operation, shorten(details), shorten(o.Failure)
	if o.Carrier = sdk.OpReconfig; operation == opEndSession {
		o.Carrier = sdk.OpCloseSession
	}
	j.count(&o)
	j.audit(o)
}

// continues reports whether a successful step of a backup belongs to a transfer that already has its line.
func (j *journal) continues(session int64, step string) bool {
	if step == BackupSaved {
		return true
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	t := transfer{session, step == BackupChanges}
	_, known := j.transfers[t]
	if j.transfers == nil || len(j.transfers) >= maxTransfers {
		j.transfers = make(map[transfer]struct{})
	}
	j.transfers[t] = struct{}{}
	return known && step != BackupBegin && step != BackupForget
}

func (j *journal) count(o *Outcome) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if c := &j.counts[slices.Index(operations[:], o.Operation)]; o.Failure == "" {
		c.Succeeded++
	} else {
		c.Failed++
	}
}

// snapshot returns the counts of all operations.
func (j *journal) snapshot() []Count {
	j.mu.Lock()
	defer j.mu.Unlock()
	counts := slices.Clone(j.counts[:])
	for i := range counts {
		counts[i].Operation = operations[i]
	}
	return counts
}

// shorten returns a copy of at most maxText bytes of a text. The copy does not keep a client's buffer in memory.
func shorten(text string) string {
	if len(text) > maxText {
		return strings.ToValidUTF8(text[:maxText], "") + "…"
	}
	return strings.Clone(text)
}
