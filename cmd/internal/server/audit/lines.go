package audit

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// line is one line of the log.
type line struct {
	Time       string `json:"time"`
	Zxid       string `json:"zxid,omitempty"`
	Session    string `json:"session"`
	User       string `json:"user,omitempty"`       // what the server has verified
	Credential string `json:"credential,omitempty"` // with which the client has logged in to an account
	IP         string `json:"ip,omitempty"`
	Claimed    string `json:"claimed,omitempty"`  // what only the client or its plugin says
	Frontend   string `json:"frontend,omitempty"` // the plugin through which the client came
	Operation  string `json:"operation"`
	Request    string `json:"request,omitempty"` // what exactly an operator asked for
	Path       string `json:"znode,omitempty"`
	Type       string `json:"znode_type,omitempty"`
	ACL        string `json:"acl,omitempty"`
	Multi      bool   `json:"multi,omitempty"` // a part of a multi
	Cause      string `json:"cause,omitempty"` // why the server itself has changed the node
	Result     string `json:"result"`          // success or failure
	Error      string `json:"error,omitempty"`
	Lease      int64  `json:"lease,omitempty"`
	Validator  string `json:"validator,omitempty"` // the rule that refused the write
	Reason     string `json:"reason,omitempty"`    // why this server refused the write
	Message    string `json:"message,omitempty"`   // this field and the next three are those of an sdk.Note
	Marker     string `json:"marker,omitempty"`
	Reverts    string `json:"reverts,omitempty"`
	BackTo     string `json:"back_to,omitempty"`
}

var types = map[sdk.CreateMode]string{
	sdk.ModePersistent: "persistent", sdk.ModeEphemeral: "ephemeral", sdk.ModePersistentSequential: "persistent_sequential",
	sdk.ModeEphemeralSequential: "ephemeral_sequential", sdk.ModeContainer: "container", sdk.ModeTTL: "persistent_with_ttl",
	sdk.ModeTTLSequential: "persistent_sequential_with_ttl",
}

// writeLines emits the lines of a write: one for each operation of a multi, and for each node that the server has deleted.
func writeLines(e entry, n namer, emit func(*line)) {
	common := line{Time: now(e.at), Session: fmt.Sprintf("%#x", uint64(e.Session)), Frontend: e.Frontend}
	common.Cause, common.Validator, common.Reason = e.Cause, e.Validator, e.Reason
	common.Zxid = optionalZxid(e.Reply.Zxid)
	if note := e.Note; note != nil {
		common.Message, common.Marker = note.Message, string(note.Marker)
		common.Reverts, common.BackTo = optionalZxid(note.Reverts), optionalZxid(note.BackTo)
	}
	common.User, common.IP, common.Claimed = n.client(e.Audited)
	common.Credential = credentials(e.Who)
	if e.Operation != "" {
		emit(common.ofOperator(e.Audited))
		return
	}
	for _, path := range e.Ended {
		ended := common
		ended.Operation, ended.Path, ended.Type, ended.Result = "ephemeralZNodeDeletionOnSessionCloseOrExpire", path, "ephemeral", "success"
		emit(&ended)
	}
	for _, path := range e.Deleted {
		emit(common.of(&sdk.Op{Kind: sdk.OpDelete, Path: path, Lease: e.Op.Lease}, sdk.OK, ""))
	}
	for _, path := range e.Cleared {
		emit(common.of(&sdk.Op{Kind: sdk.OpSetData, Path: path, Lease: e.Op.Lease}, sdk.OK, ""))
	}
	if e.Ended != nil || e.Cause != "" {
		return
	}
	if e.Op.Kind != sdk.OpMulti || e.Reply.Code != sdk.OK || len(e.Reply.Result.Multi) != len(e.Op.Ops) {
		if granted := e.Reply.Result.Attributes; granted != nil {
			common.Lease = granted.Lease
		}
		emit(common.of(&e.Op, e.Reply.Code, e.Reply.Result.Path))
		return
	}
	common.Multi = true
	for i := range e.Op.Ops {
		result := &e.Reply.Result.Multi[i]
		code := result.Code
		if code == sdk.OK && result.Kind == sdk.OpError { // another operation has failed
			code = sdk.CodeRuntimeInconsistency
		}
		emit(common.of(&e.Op.Ops[i], code, result.Path))
	}
}

// optionalZxid returns a zxid in hexadecimal, or "" for 0.
func optionalZxid(zxid int64) string {
	if zxid == 0 {
		return ""
	}
	return fmt.Sprintf("%#x", uint64(zxid))
}

// of is the line of one operation. made is the path of a node that was created.
func (l line) of(op *sdk.Op, code sdk.Code, made string) *line {
	info := op.Kind.Info()
	l.Operation, l.Path, l.Result = cmp.Or(info.Audit, info.Name), op.Path, "success"
	if op.Lease > 0 {
		l.Lease = op.Lease
	}
	if info.Request.Mode {
		l.Path = cmp.Or(made, op.Path)
	}
	if info.Change == sdk.Created {
		l.Type = types[op.Mode]
	}
	if info.Request.Path && info.Request.ACL {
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
