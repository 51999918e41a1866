package views

import (
	"context"

	"github.com/grove-coordination/grove/adapters/internal/readrights"
	"github.com/grove-coordination/grove/adapters/nats/internal/fanout"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/sdk"
)

// relay publishes the changes after a zxid that the login's clients subscribe to, until something fails. It never tries
// again, so it repeats nothing. It publishes a gap when roles or spaces hide or reveal such nodes.
func (w *view) relay(after int64, out publisher.Sender) error {
	changes := w.newReader(message.After(after), func(ctx context.Context, r fanout.Reader) (sdk.Feed, error) {
		return w.subscribers.Follow(ctx, w.loginAccount.Account(), r)
	})
	defer changes.close()
	changes.hears = w.loginAccount.Hears
	var header []byte
	rights := newRelayRights(w)
	defer func() { rights.stop() }()
	for {
		msg, err := changes.next(rights.period)
		if err != nil && rights.period.Err() != nil && w.life.Err() == nil {
			former := rights
			former.stop()
			changes.close()
			rights, err = newRelayRights(w), nil
			if rights.differFrom(former) {
				msg = changes.gap(changes.at.ResumeAfter())
			}
		}
		if msg != nil {
			header = msg.AppendHeader(header[:0], msg.ID(), nil)
			err = out.Send(publisher.Wire{Subject: msg.Subject, Header: header, Body: msg.Data})
		}
		if err == nil && len(changes.unread) == 0 {
			err = out.Flush()
		}
		if err != nil {
			return err
		}
	}
}

// relayRights are the rights with which a relay reads.
type relayRights struct {
	view   *view
	known  readrights.State // has the version 0 if the login has ended, or the host has no roles
	period context.Context  // ends with the view, or when that state is outdated
	stop   func()           // releases period
}

func newRelayRights(w *view) relayRights {
	known, current := w.host.knownState()
	period, end := context.WithCancel(current)
	detach := context.AfterFunc(w.life, end)
	return relayRights{view: w, known: known, period: period, stop: func() {
		detach()
		end()
	}}
}

// differFrom reports whether the login's subscriptions cover nodes that it may read under only one of two rights.
func (r relayRights) differFrom(former relayRights) bool {
	w := r.view
	return r.known.Own.Version != 0 && former.known.Own.Version != 0 &&
		r.known.Differs(former.known, w.subscribers.Roots(w.life, w.loginAccount.Account()))
}
