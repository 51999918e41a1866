package subscriptions

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/sdk"
)

// Key names a subscription. Tokens with different limits have separate subscriptions, because one token would otherwise
// move the offset past changes that only the other token may read.
type Key struct {
	Account  string `json:"account,omitempty"`
	Limit    string `json:"limit,omitempty"`
	Frontend string `json:"frontend,omitempty"`
	Name     string `json:"name"`
}

// KeyOf returns the key of a reader's subscription, or for a reader without an account that of a frontend's.
func KeyOf(reader *accounts.Reader, frontend, name string) Key {
	if reader.Account == "" {
		return Key{Frontend: frontend, Name: name}
	}
	key := Key{Account: reader.Account, Name: name}
	if reader.Limited && !slices.Contains(reader.Limit, "/") {
		key.Limit = fmt.Sprintf("%q", reader.Limit)
	}
	return key
}

// Selection says which changes a subscription gets. It never changes, so many goroutines may share it.
type Selection struct {
	Reader  accounts.Reader `json:"reader,omitzero"` // without an account: all changes outside spaces
	Paths   []string        `json:"paths"`           // sorted; none is below another
	History int64           `json:"history"`         // see Table.Restart
}

// Digest returns a name that is the same for equal selections.
func (s *Selection) Digest() string {
	text, _ := json.Marshal(s) // texts and numbers cannot fail
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

// Subscription is one durable subscription. Only the table changes it.
type Subscription struct {
	Key       Key        `json:"key"`
	ID        int64      `json:"id"`      // never returns, also not after a restore
	Edition   int64      `json:"edition"` // grows when Selection, its rights or an operator change what comes next
	User      string     `json:"user"`    // whose limits it counts against
	Selection *Selection `json:"selection"`
	Pool      bool       `json:"pool,omitempty"` // at its last delivery

	Claims []Claim      `json:"claims,omitempty"` // the ranges before Next that are not acknowledged, the oldest first
	Next   sdk.Position `json:"next"`             // no process has got the changes from here on
	Idle   bool         `json:"idle,omitempty"`   // there is no such change

	// Widened is where the reader has gained nodes. The gap for them waits there: earlier changes may be incomplete, so
	// they must not follow the gap.
	Widened sdk.Position `json:"widened,omitzero"`
	// Covered is the zxid at which the last delivery was a gap, or 0. The loss of earlier changes needs no further gap.
	Covered int64 `json:"covered,omitempty"`

	Deposed   []int64 `json:"deposed,omitempty"`   // the latest claims that were taken from a process that has not noticed it
	Forgotten int64   `json:"forgotten,omitempty"` // the highest claim that Deposed has dropped

	Roots      []string `json:"roots"`                // see Table.Changed
	Everywhere bool     `json:"everywhere,omitempty"` // likewise

	Used      int64 `json:"used"`                // the time of its last record, in milliseconds since the Unix epoch
	Delivered int64 `json:"delivered,omitempty"` // of its last delivery

	digest string // of Selection
}

// Digest returns the digest of the subscription's selection.
func (s *Subscription) Digest() string { return s.digest }

func (s *Subscription) setSelection(selection *Selection) {
	s.Selection = selection
	s.digest = selection.Digest()
	s.Edition++
}

// Clone returns a copy that later records do not change.
func (s *Subscription) Clone() *Subscription {
	clone := *s
	clone.Claims = slices.Clone(s.Claims)
	clone.Deposed = slices.Clone(s.Deposed)
	return &clone
}

// Unread returns the position of the oldest change that the subscription may still need. It reports false if there is none.
func (s *Subscription) Unread() (sdk.Position, bool) {
	for i := range s.Claims {
		if !s.Claims[i].Gap {
			return s.Claims[i].From, true
		}
	}
	return s.Next, !s.Idle
}

// Covers reports whether the last gap makes up for the loss of the changes before a position.
func (s *Subscription) Covers(end sdk.Position) bool {
	return s.Covered != 0 && !sdk.PositionAfter(s.Covered).Before(end)
}
