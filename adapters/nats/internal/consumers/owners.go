package consumers

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// declarationsInterval is how often the declarations of unchanged consumers are read. That takes a session, and so writes.
const declarationsInterval = 10 * time.Minute

// owners finds the accounts that have declared the consumers of the shared stream. A declaration has only a hash, so it
// tries the name of each account. One goroutine at a time calls declarations and resolve.
type owners struct {
	accounts atomic.Pointer[[]string]
	byHash   atomic.Pointer[map[string]owner] // by declaration.Account

	declared map[string]declaration // by the name of the consumer
	read     time.Time
}

// owner holds the result of one search.
type owner struct {
	name  string    // "" if no account fits
	among *[]string // the accounts that were tried
}

func (o *owners) setAccounts(names []string) {
	old := o.accounts.Load()
	if old == nil || !slices.Equal(*old, names) {
		o.accounts.Store(&names)
	}
}

// find returns the account of a declaration that resolve has seen, or "".
func (o *owners) find(d declaration) string { return o.known()[d.Account].name }

func (o *owners) known() map[string]owner {
	all := o.byHash.Load()
	if all == nil {
		return nil
	}
	return *all
}

// declarations returns the declarations of the consumers. It reads them again if one is new, or if it is time.
func (o *owners) declarations(ctx context.Context, names *Names, consumers []*jetstream.ConsumerInfo) map[string]declaration {
	due := func(c *jetstream.ConsumerInfo) bool {
		isNew := c.Created.After(o.read.Add(-checkInterval)) // its declaration is stored a moment after it
		return c.Config.Durable != "" && (isNew || time.Since(o.read) >= declarationsInterval)
	}
	if slices.ContainsFunc(consumers, due) {
		declared, err := names.current(ctx, consumers)
		if err == nil { // otherwise the consumers still count, and the next check tries again
			o.declared, o.read = declared, time.Now()
		}
	}
	return o.declared
}

// resolve searches for the accounts of some declarations, and forgets all others. It repeats a search only if that has
// failed among other accounts. When ctx ends, it leaves the remaining searches to the next call.
func (o *owners) resolve(ctx context.Context, declared map[string]declaration) {
	accounts, known, next := o.accounts.Load(), o.known(), map[string]owner{}
	for consumer, d := range declared {
		found := known[d.Account]
		if found.name == "" && found.among != accounts && ctx.Err() == nil {
			found = owner{name: d.accountAmong(*accounts, consumer)}
			if found.name == "" {
				found.among = accounts
			}
		}
		next[d.Account] = found
	}
	o.byHash.Store(&next)
}

// accountAmong returns which of some accounts has made the declaration of a consumer, or "".
func (d declaration) accountAmong(accounts []string, consumer string) string {
	for _, account := range accounts {
		if d.Account == digest(consumer, account) {
			return account
		}
	}
	return ""
}
