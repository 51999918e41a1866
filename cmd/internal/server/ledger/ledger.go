// Package ledger joins what the core and the frontends of one member report about the uses of users and spaces. The
// metrics, the doctor and the owners all read this one list. The package has no goroutine.
package ledger

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

const (
	maxListed = 1000 // uses of each resource in the list for a client
	maxNamed  = 3    // uses of each resource that the doctor gets

	// A list is reused for this many times as long as it took to make. So clients that ask all the time cannot keep the
	// state of a cluster with many users locked.
	reuseFactor = 20
)

// Accounts is the part of core.Node that says who a client is.
type Accounts interface {
	Access(ctx context.Context, by sdk.Operator, request access.Request) (access.Reply, error)
}

// Ledger lists the uses at one member. Many goroutines may use it.
type Ledger struct {
	accounts Accounts

	mu      sync.Mutex // guards all below; held while the sources run
	sources []func() []usage.Use
	last    []usage.Use
	expires time.Time
}

// New returns a ledger without sources.
func New(accounts Accounts) *Ledger { return &Ledger{accounts: accounts} }

// Add adds a source of uses.
func (l *Ledger) Add(source func() []usage.Use) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sources = append(l.sources, source)
}

// All returns one use for each resource and owner, in the order of usage.Fullest. It leaves out what a user has none of.
// The caller must not change the result.
func (l *Ledger) All() []usage.Use {
	l.mu.Lock()
	defer l.mu.Unlock()
	start := time.Now()
	if start.Before(l.expires) {
		return l.last
	}
	var all []usage.Use
	for _, source := range l.sources {
		all = append(all, source()...)
	}
	all = slices.DeleteFunc(all, func(use usage.Use) bool { return use.Amount <= 0 && use.Space == "" })
	l.last = usage.Fullest(all, len(all))
	l.expires = start.Add(reuseFactor * time.Since(start))
	return l.last
}

// NearLimit returns the fullest uses that have reached four fifths of their limits.
func (l *Ledger) NearLimit() []usage.Use {
	return usage.Fullest(l.filter(usage.Use.NearLimit), maxNamed)
}

// For returns the uses of a client's own user, and of the spaces whose use it may see. An administrator gets all.
// An owner also gets the uses of its service accounts. The identities must be complete.
func (l *Ledger) For(ctx context.Context, who []sdk.Identity) ([]usage.Use, error) {
	by := sdk.Operator{Identities: who}
	me, err := l.accounts.Access(ctx, by, access.Request{Do: access.Self})
	if err != nil {
		return nil, err
	}
	if me.Caller.Admin {
		return usage.Fullest(l.All(), maxListed), nil
	}
	var spaces map[string]bool
	if len(me.Caller.Accounts) > 0 {
		spaces, err = l.spacesOf(ctx, by)
	}
	if err != nil {
		return nil, err
	}
	user := access.UserOf(who)
	return l.filter(func(use usage.Use) bool {
		space, ofServices := strings.CutSuffix(use.User, ".*")
		return spaces[use.Space] || user != "" && use.User == user || ofServices && slices.Contains(me.Caller.Owns, space)
	}), nil
}

// spacesOf returns the names of the spaces whose use a client may see.
func (l *Ledger) spacesOf(ctx context.Context, by sdk.Operator) (map[string]bool, error) {
	names := map[string]bool{}
	for request := (access.Request{Do: access.ListSpaces}); ; {
		page, err := l.accounts.Access(ctx, by, request)
		for _, space := range page.Spaces {
			names[space.Name] = !space.HidesUse
		}
		if err != nil || page.Next == "" {
			return names, err
		}
		request.After = page.Next
	}
}

func (l *Ledger) filter(keep func(usage.Use) bool) (kept []usage.Use) {
	for _, use := range l.All() {
		if keep(use) {
			kept = append(kept, use)
		}
	}
	return kept
}
