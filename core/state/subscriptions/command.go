package subscriptions

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/sdk"
)

// Command is the content of a record in the log. The member that proposes it has checked the client's permissions.
type Command struct {
	Define *Define `json:"define,omitempty"` // excludes the other fields

	ID      int64   `json:"id,omitempty"` // of the subscription; without further fields, the command notes that it is in use
	Process Process `json:"process,omitzero"`
	Ack     *Ack    `json:"ack,omitempty"`
	Take    *Take   `json:"take,omitempty"` // follows Ack

	Remove bool          `json:"remove,omitempty"`
	Seek   *sdk.Position `json:"seek,omitempty"` // the new offset
	Skip   *sdk.Position `json:"skip,omitempty"` // of a change that the subscription no longer gets
}

// Define creates a subscription, or gives it another reader or other paths.
type Define struct {
	Key    Key             `json:"key"`
	Reader accounts.Reader `json:"reader,omitzero"`
	Paths  []string        `json:"paths"`
	Known  int64           `json:"known,omitempty"` // the ID under which the process has used the subscription before

	Start   sdk.Position `json:"start"`             // the offset of a new subscription
	Resumes bool         `json:"resumes,omitempty"` // a new subscription begins without a gap
}

// Encode returns the command as a record carries it.
func (c *Command) Encode() []byte {
	text, _ := json.Marshal(c) // texts and numbers cannot fail
	return text
}

// Outcome is the result of a command.
type Outcome struct {
	Err      error // wraps sdk.CodeNoNode if the subscription is missing
	Outdated bool  // another process has taken the claim of the Ack over
	Taken    bool  // the Take has succeeded
	Claim    Claim // that it has given, unless it was empty
}

var (
	errMissing   = fmt.Errorf("%w: the subscription does not exist", sdk.CodeNoNode)
	errNotOldest = fmt.Errorf("%w: the subscriber has moved on meanwhile, so nothing is skipped", sdk.CodeBadVersion)
)

// Apply carries out an encoded command.
func (t *Table) Apply(at Place, encoded []byte) (outcome Outcome) {
	var c Command
	if err := json.Unmarshal(encoded, &c); err != nil {
		return Outcome{Err: fmt.Errorf("%w: the command cannot be read", sdk.CodeBadArguments)}
	}
	if c.Define != nil {
		return Outcome{Err: t.define(c.Define, at)}
	}
	s := t.byID[c.ID]
	switch {
	case s == nil:
		outcome.Err = errMissing
	case c.Remove:
		t.remove(s)
	case c.Seek != nil:
		t.edit(s, at, func() { t.moveTo(s, earlier(*c.Seek, at.Position), at) })
	case c.Skip != nil:
		t.edit(s, at, func() { outcome.Err = s.skip(*c.Skip) })
	default:
		s.Used = at.Time
		if c.Ack != nil {
			t.edit(s, at, func() { outcome.Outdated = s.acknowledge(c.Process, c.Ack, at) })
		}
		if c.Take != nil {
			t.edit(s, at, func() { outcome.Claim, outcome.Taken = t.take(s, c.Process, c.Take, at) })
		}
	}
	return outcome
}

func earlier(a, b sdk.Position) sdk.Position {
	if b.Before(a) {
		return b
	}
	return a
}

// define carries out a Define. Other paths give a gap, and end the processes that still use the former paths.
func (t *Table) define(d *Define, at Place) error {
	if d.Reader.Account != "" && !d.Reader.Exists(at.Accounts) {
		return sdk.ErrRevoked
	}
	selection := &Selection{Reader: d.Reader, Paths: d.Paths, History: t.history}
	cache := newRightsCache(at.Accounts)
	rights := cache.of(&d.Reader)
	s := t.byKey[d.Key]
	if s == nil {
		return t.create(d, selection, rights, at)
	}
	old := s.Selection
	moves := !slices.Equal(old.Paths, d.Paths)
	if moves && d.Known == s.ID {
		return fmt.Errorf("%w: another process has changed the paths of %s: run one version, or use two names", sdk.CodeBadArguments, d.Key.Name)
	}
	s.Used = at.Time
	if !moves && old.Reader.Equal(&d.Reader) {
		return nil
	}
	growth := weight(d.Paths) - weight(old.Paths)
	if err := t.makeRoom(s.User, growth, s, at); err != nil {
		return err
	}
	t.count(s.User, growth)
	t.edit(s, at, func() {
		offset, unread := s.Unread()
		s.setSelection(selection)
		t.setRoots(s, rights, at)
		switch {
		case moves && unread:
			t.moveTo(s, offset, at)
		case moves:
			t.moveTo(s, at.Position, at)
		case rights.exceeds(cache.of(&old.Reader), d.Paths):
			s.Widened = at.Position
		}
	})
	return nil
}

func (t *Table) create(d *Define, selection *Selection, rights *readable, at Place) error {
	user := accounts.UserOfAccount(at.Accounts, d.Key.Account)
	if err := t.makeRoom(user, weight(d.Paths), nil, at); err != nil {
		return err
	}
	s := &Subscription{Key: d.Key, ID: t.newID(at), User: user, Next: earlier(d.Start, at.Position), Used: at.Time}
	s.setSelection(selection)
	t.add(s)
	t.edit(s, at, func() {
		t.setRoots(s, rights, at)
		if !d.Resumes {
			s.addGap(at)
		}
	})
	return nil
}

// skip replaces the oldest unacknowledged change, which is at a position, by a gap. The claims of other workers stay.
func (s *Subscription) skip(change sdk.Position) error {
	if offset, unread := s.Unread(); !unread || change.Before(offset) {
		return errNotOldest
	}
	after := sdk.Position{Zxid: change.Zxid, Index: change.Index + 1}
	for len(s.Claims) > 0 && !after.Before(s.Claims[0].To) {
		s.dropClaims(0, 1)
	}
	if len(s.Claims) > 0 && s.Claims[0].From.Before(after) {
		s.split(0, after)
		s.dropClaims(0, 1)
	}
	if s.Next.Before(after) {
		s.Next = after
	}
	s.Edition++
	s.Claims = slices.Insert(s.Claims, 0, Claim{From: after, To: after, Gap: true})
	return nil
}
