package client

import (
	"math"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/internal/share"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// newLasting returns the counter for the calls of users that last. It refuses a large user only just before the budget would
// disconnect clients, at three quarters. If another user then needs room, the budget takes it from the largest.
func newLasting(memory *budget.Budget) *share.Counter {
	fits := func(bytes int) bool {
		return memory.Used(sdk.ForState)+int64(bytes)+connectionBytes <= memory.Limit()/4*3
	}
	return share.NewCounter(int(min(memory.Limit(), math.MaxInt/4)), "bytes of watchers and waiting calls", fits)
}

// Uses returns the memory of each user's calls that last.
func (all *Clients) Uses() []usage.Use { return all.lasting.Report().Uses(usage.EtcdStreamBytes) }

// Lasts counts the call and all that it keeps against a user, whichever connections and tokens that uses. It leaves out
// the renewal of leases, whose refusal would cost the user its locks.
func (c *Call) Lasts(user string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.urgent || c.ended {
		return nil
	}
	err := c.all.checkSpare(user)
	if err == nil {
		err = c.all.countLasting(user, c.kept)
	}
	if err == nil {
		c.lastsFor = user
	}
	return err
}

// KeepWatcher works like Keep for a new watcher, which also needs spare memory. The other messages of a stream do not, so
// a shortage ends no stream.
func (c *Call) KeepWatcher(bytes int) error {
	c.mu.Lock()
	user := c.lastsFor
	c.mu.Unlock()
	err := c.all.checkSpare(user)
	if err != nil {
		return err
	}
	return c.Keep(bytes)
}

// checkSpare fails for a large user while the member has little memory left.
func (all *Clients) checkSpare(user string) error {
	err := all.budget.CheckLasting(user, 0)
	if err != nil {
		all.refused.Add(1)
		return AtLimit(err)
	}
	return nil
}

// countLasting adds bytes to those of a user, unless that is "". It fails beyond the user's limit.
func (all *Clients) countLasting(user string, bytes int) error {
	if user == "" {
		return nil
	}
	err := all.lasting.Add(user, bytes)
	if err != nil {
		all.refused.Add(1)
		return AtLimit(err)
	}
	return nil
}

// AtLimit returns the error of gRPC for a limit of a user, such as a [share.LimitError].
func AtLimit(err error) error {
	return status.Errorf(codes.ResourceExhausted, "etcdserver: too many requests: %v", err)
}
