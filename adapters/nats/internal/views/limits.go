package views

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/adapters/internal/share"
	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// joinWhenRoom calls join. At a limit it tries again after the next check, which ends the views whose clients have gone.
// Ending them at once would let one account use up NATS accounts faster than they are reused.
func (v *Views) joinWhenRoom(ctx context.Context, who []sdk.Identity, client uint64) (*view, error) {
	v.mu.Lock()
	checked := v.checked
	v.mu.Unlock()
	w, err := v.join(who, client)
	if _, atLimit := errors.AsType[*share.LimitError](err); !atLimit {
		return w, err
	}
	select {
	case <-checked:
		return v.join(who, client)
	case <-ctx.Done():
	case <-v.life.Done():
	}
	return nil, err
}

// count returns the views of each user that have not ended, and how many more the member may have. The caller holds mu.
func (v *Views) count() (held map[share.Owner]int, free int) {
	held, free = map[share.Owner]int{}, maxViews
	for _, w := range v.byLogin {
		if w.life.Err() == nil {
			held[w.owner]++
			free--
		}
	}
	return held, free
}

// checkLimits returns an error unless a user may have one more view. The caller holds mu.
func (v *Views) checkLimits(owner share.Owner) error {
	held, free := v.count()
	if own := held[owner]; own >= maxOfAccount || free <= 0 {
		return &share.LimitError{Owner: owner, What: "passwords and tokens in use", Held: own, Limit: own, Total: maxViews}
	}
	return context.Cause(v.life)
}

// Uses returns the logins of each user, and the requests to follow of its busiest login.
func (v *Views) Uses() []usage.Use {
	v.mu.Lock()
	defer v.mu.Unlock()
	logins, follows := share.Report{}, share.Report{}
	held, free := v.count()
	for owner, own := range held {
		logins.Add(owner, own, min(maxOfAccount, own+free))
	}
	for _, w := range v.byLogin {
		follows.Add(w.owner, int(w.following.Load()), maxFollowing)
	}
	return slices.Concat(logins.Uses(usage.NATSLogins), follows.Uses(usage.NATSFollows))
}

// countConsumers notes which consumers the login creates and reads on the shared stream, and lets the quota decide.
func (w *view) countConsumers(publishing, answering *nats.Conn) error {
	quota, user := w.Consumers.Quota, w.owner.User
	screen, err := w.loginAccount.NewScreen(publishing, answering, w.Consumers.Name, w.Bucket, func(body []byte) error {
		streams := w.SharedStream()
		if len(streams) == 0 {
			return nil
		}
		return quota.Check(w.life, streams[0].JetStream, user, body)
	})
	if err != nil {
		return err
	}
	w.stops = append(w.stops, screen.Close)
	var mu sync.Mutex
	noted := map[string]bool{}
	err = w.loginAccount.OverhearReads(publishing, w.Consumers.Name, func(name string) {
		mu.Lock()
		defer mu.Unlock()
		if !noted[name] && len(noted) < embedded.MaxConsumers {
			noted[name] = w.Consumers.Names.NoteReader(w.account, name)
		}
	})
	if err != nil {
		return err
	}
	return w.loginAccount.Overhear(publishing, func(body []byte) {
		w.Consumers.Names.Declare(w.account, body)
		quota.Note(user, body)
	})
}
