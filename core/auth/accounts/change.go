package accounts

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Change is the content of a record in the log. It has one of its fields.
type Change struct {
	Request  *access.Request `json:"request,omitempty"`
	External *External       `json:"external,omitempty"`
	Expire   bool            `json:"expire,omitempty"` // see expiry.go

	FollowRoles bool `json:"follow_roles,omitempty"` // for access.AddStream; see spacestreams.go

	Used map[string]int64 `json:"used,omitempty"` // when a member has last seen tokens in use, by their credentials
}

// External is a token of an OpenID Connect provider that a member has verified.
type External struct {
	Name    string   `json:"name"` // PROVIDER:USER
	Hash    []byte   `json:"hash"`
	Roles   []string `json:"roles,omitempty"` // sorted
	Expires int64    `json:"expires"`
}

// Encode returns the change as a record carries it.
func (c *Change) Encode() []byte {
	text, _ := json.Marshal(c) // texts and numbers cannot fail
	return text
}

// Place is where in the log a change is applied.
type Place struct {
	tree.Stamp
	Level  feature.Level
	Steady int64      // the time on the steady clock; 0 below feature.SuspendedCredentials
	Nodes  *tree.Tree // the change only reads it

	// RulesEndedBy returns the rules that would no longer judge the writes below a path if it became a space. It may be nil.
	RulesEndedBy func(path string) []string
}

// Outcome is the result of a change.
type Outcome struct {
	Reply access.Reply

	Logins      bool     // the identities of open connections may be out of date
	OtherRights bool     // the roles of a client that stays logged in may allow something else
	Audience    Audience // of OtherRights
	Added       string   // the name of an account
	Removed     []string // the names of accounts
	NewSpace    string   // the path of a space, whose node the caller creates if it is missing

	RemovedSpace *access.Space // the caller deletes its rules
	DropsRoot    bool          // and also its root, which every user could change without the roles
}

// edit is one change in progress. Each step first checks everything, and only then changes the table.
type edit struct {
	*Table
	at     Place
	who    []sdk.Identity
	caller access.Caller
	Outcome

	narrowStream bool // Change.FollowRoles is in effect
}

// Apply carries out an encoded change for a client, completely or not at all.
func (t *Table) Apply(at Place, who []sdk.Identity, encoded []byte) Outcome {
	e := &edit{Table: t, at: at, who: who, caller: t.Caller(who)}
	var change Change
	var err *access.Error
	var streams map[string]streamRights
	switch {
	case json.Unmarshal(encoded, &change) != nil:
		err = invalid("the request cannot be read")
	case !t.Valid(who):
		err = refused("%v", sdk.ErrRevoked)
	case change.Request != nil:
		e.narrowStream = change.FollowRoles && at.Level.Has(feature.SpaceStreams)
		streams = e.streamsBefore(change.Request)
		err = e.request(change.Request)
	case change.External != nil:
		err = e.addExternal(change.External)
	case change.Used != nil: // no client can see it, so it counts as no change
		e.noteUses(change.Used)
		return Outcome{}
	case !e.expire():
		return Outcome{}
	}
	if err != nil {
		return Outcome{Reply: Failure(err)}
	}
	if t.Changes == 0 && at.Level.Has(feature.LoginStreams) {
		t.FirstLevel = at.Level
	}
	if t.Changes++; e.OtherRights {
		t.rolesVersion++
		e.Audience = audienceOf(&change, &e.Outcome)
	}
	e.noteStreamRights(streams)
	return e.Outcome
}

func (e *edit) request(r *access.Request) *access.Error {
	if err := cmp.Or(checkService(e.at.Level, r), e.Authorize(e.who, &e.caller, r), e.keepRoot(r)); err != nil {
		return err
	}
	if e.at.Level.Has(feature.AccessGuards) {
		if err := checkGuard(e.Table, e.at.Nodes, &e.caller, r); err != nil {
			return err
		}
	}
	if r.Keys != "" {
		return e.requestOfKeys(r)
	}
	err := e.carryOut(r)
	if root, _, ofKeys := access.SplitKeyName(r.Name); ofKeys && err == nil && r.Do != access.AddToken {
		e.countChange(root)
	}
	return err
}

func (e *edit) carryOut(r *access.Request) *access.Error {
	e.OtherRights = r.Do != access.AddToken && r.Do != access.RevokeToken && (r.Do != access.AddAccount || len(r.Identities) > 0) &&
		(r.Do != access.ChangeAccount || len(r.Roles)+len(r.RemoveRoles)+len(r.Identities)+len(r.RemoveIdentities) > 0)
	switch r.Do {
	case access.AddAccount, access.ChangeAccount:
		return e.putAccount(r)
	case access.RemoveAccount:
		return e.removeAccount(r.Name)
	case access.AddRole, access.ChangeRole:
		return e.putRole(r)
	case access.RemoveRole:
		return e.removeRole(r.Name)
	case access.AddToken:
		return e.addToken(r)
	case access.RevokeToken:
		return e.revokeToken(r.Name)
	case access.SetStream:
		return e.setStream(r)
	case access.AddStream:
		return e.addStream()
	case access.ExtendStream:
		return e.extendStream(r)
	case access.RemoveStream:
		return e.removeStream(r)
	case access.AddSpace, access.ChangeSpace:
		return e.putSpace(r, false)
	case access.RemoveSpace:
		return e.removeSpace(r, false)
	}
	return invalid("%.40q is no change", r.Do)
}

// Failure returns the reply for an error.
func Failure(err *access.Error) access.Reply {
	return access.Reply{Error: err.Message, Code: err.Code, Missing: err.Missing}
}

func failed(code sdk.Code, format string, args ...any) *access.Error {
	return &access.Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) *access.Error {
	return failed(sdk.CodeBadArguments, format, args...)
}

func refused(format string, args ...any) *access.Error {
	return failed(sdk.CodeNoAuth, format, args...)
}

func missing(kind, name string) *access.Error {
	return &access.Error{Code: sdk.CodeNoNode, Message: fmt.Sprintf("there is no %s %.300q", kind, name), Missing: kind}
}

// checkPresence refuses to add an entry that exists, and to change one that does not.
func checkPresence(adds, exists bool, kind, name string) *access.Error {
	switch {
	case adds && exists:
		return failed(sdk.CodeNodeExists, "the %s %q exists already", kind, name)
	case !adds && !exists:
		return missing(kind, name)
	}
	return nil
}
