package subscribers

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/subscriptions"
	"github.com/grove-coordination/grove/sdk"
)

// touchAfter is the time after which an idle subscription notes that it is still in use, in milliseconds.
const touchAfter = subscriptions.AbandonedAfter / 4

// call is one request for the next changes.
type call struct {
	*Service
	client   Client
	request  *sdk.SubscriptionRequest
	paths    []string
	process  subscriptions.Process
	last     receipt // of the request
	deadline time.Time

	ack      *subscriptions.Ack // nil once the log has it
	outdated bool
	defined  bool // the subscription has had the client's reader during this call
	lingered bool // the call has waited for more changes
	touched  bool // it has sent a record that notes the use of the subscription
	reread   bool // it reads the changes of its claim again, because permissions have changed
	searched search
	endTurn  func() // nil unless the call has the turn of a pool
}

// view has what a call needs of the state at one moment.
type view struct {
	reader  accounts.Reader
	key     subscriptions.Key
	sub     *subscriptions.Subscription // a copy; nil if it is missing
	end     sdk.Position                // of the changes that the subscription may get
	floor   int64                       // of the change log
	now     int64                       // on the steady clock
	rights  rightsVersion
	changed <-chan struct{} // is closed when the subscription changes
}

// rightsVersion changes when a reader may have lost the permission for a change.
type rightsVersion struct {
	accounts uint64
	closing  int64
}

func rightsVersionOf(s *fsm.State) rightsVersion {
	return rightsVersion{s.Accounts.Version(), s.LastClosing()}
}

// Next implements sdk.Host.NextChanges.
func (s *Service) Next(ctx context.Context, client Client, request *sdk.SubscriptionRequest) (sdk.SubscriptionPage, error) {
	last, err := parseReceipt(request.Ack)
	if err != nil {
		return sdk.SubscriptionPage{}, err
	}
	c := &call{
		Service: s, client: client, request: request, last: last, ack: ackOf(request, last),
		process: subscriptions.Process{Holder: last.holder, Pool: request.Pool}, deadline: time.Now().Add(request.Wait),
	}
	if request.Undelivered {
		return sdk.SubscriptionPage{Ack: request.Ack}, c.giveBack(ctx)
	}
	if c.paths, err = check(request); err != nil {
		return sdk.SubscriptionPage{}, err
	}
	defer c.leaveTurn()
	for ctx.Err() == nil {
		page, err := c.step(ctx)
		if errors.Is(err, sdk.CodeNoNode) { // an operator has removed the subscription, so the next step creates it
			continue
		} else if err != nil {
			return sdk.SubscriptionPage{}, err
		} else if page != nil {
			page.Outdated = c.outdated
			return *page, nil
		}
	}
	return sdk.SubscriptionPage{}, ctx.Err()
}

// giveBack frees the claim of a reply that has reached no process.
func (c *call) giveBack(ctx context.Context) (err error) {
	owned := false
	c.cfg.Store.View(func(s *fsm.State) {
		var reader accounts.Reader
		reader, err = c.client.reader(s)
		sub := s.Subscriptions.Get(c.last.id)
		owned = err == nil && sub != nil && sub.Key == subscriptions.KeyOf(&reader, c.client.Frontend, sub.Key.Name)
	})
	if owned && c.ack != nil {
		_, err = c.send(ctx, c.last.id, nil, nil)
	}
	return err
}

// step does the next thing that the request needs. It returns the reply if it has one.
func (c *call) step(ctx context.Context) (*sdk.SubscriptionPage, error) {
	loginsChanged := c.cfg.LoginsChanged() // first, so that no change is missed
	v, err := c.look()
	if err != nil {
		return nil, err
	}
	if c.mustDefine(&v) {
		return nil, c.define(ctx, &v)
	}
	c.defined = true
	sub, wantsChanges := v.sub, c.request.Max > 0 && c.request.Unfinished == nil
	if c.ack != nil && !(wantsChanges && c.ackLeadsOn(sub)) || c.cfg.Now().UnixMilli()-sub.Used > touchAfter && !c.touched {
		c.touched = true
		_, err := c.send(ctx, sub.ID, nil, nil)
		return nil, err
	}
	if !wantsChanges {
		return c.emptyPage(sub.ID), nil
	}
	if c.ack != nil {
		sub.Claims = nil // as it will be after the acknowledgement
	}
	offer, retry := sub.Offer(c.process, v.now)
	own := offer >= 0 && offer < len(sub.Claims) && sub.Claims[offer].Holder == c.process.Holder
	switch {
	case c.process.Pool && c.endTurn == nil && !own:
		return c.awaitTurn(ctx, sub.ID, loginsChanged)
	case offer >= 0:
		return c.deliver(ctx, &v, offer)
	}
	until := c.deadline
	if expiry := time.Now().Add(time.Duration(retry-v.now+1) * time.Millisecond); retry != 0 && expiry.Before(until) {
		until = expiry
	}
	return c.await(ctx, sub.ID, until, v.changed, loginsChanged)
}

// look reads the state, and fails if the client's login has ended.
func (c *call) look() (v view, err error) {
	c.cfg.Store.View(func(s *fsm.State) {
		if v.reader, err = c.client.reader(s); err != nil {
			return
		}
		v.key = subscriptions.KeyOf(&v.reader, c.client.Frontend, c.request.Name)
		v.rights = rightsVersionOf(s)
		sub := s.Subscriptions.Find(v.key)
		if sub == nil {
			v.floor = c.cfg.Changes.Floor(s)
			return
		}
		v.sub = sub.Clone()
		v.end = s.Subscriptions.End(sub)
		v.changed = c.watch(sub.ID)
	})
	v.now = c.cfg.Store.SteadyNow()
	return v, err
}

// mustDefine reports whether the subscription is not the one that the request describes. Two waiting processes with
// different readers leave an idle subscription alone, or they would wake each other for ever.
func (c *call) mustDefine(v *view) bool {
	if v.sub == nil || !slices.Equal(v.sub.Selection.Paths, c.paths) {
		return true
	}
	offer, _ := v.sub.Offer(c.process, v.now)
	return !v.sub.Selection.Reader.Equal(&v.reader) && (!c.defined || offer >= 0)
}

func (c *call) define(ctx context.Context, v *view) error {
	d := &subscriptions.Define{Key: v.key, Reader: v.reader, Paths: c.paths, Known: c.last.id, Start: sdk.PositionAfter(v.floor)}
	if c.request.Start != nil {
		d.Start = *c.request.Start
		d.Resumes = true
	}
	_, err := c.propose(ctx, &subscriptions.Command{Define: d}, nil)
	return err
}

// ackLeadsOn reports whether the acknowledgement will leave the subscription without a claim, and with further changes.
func (c *call) ackLeadsOn(sub *subscriptions.Subscription) bool {
	if c.process.Pool || sub.Idle || len(sub.Claims) != 1 {
		return false
	}
	claim := &sub.Claims[0]
	return claim.Number == c.ack.Number && claim.Holder == c.process.Holder && claim.To == c.ack.Before
}

// send proposes the acknowledgement, unless the log has it, together with a take that may be nil.
func (c *call) send(ctx context.Context, id int64, take *subscriptions.Take, onProposed func()) (subscriptions.Outcome, error) {
	outcome, err := c.propose(ctx, &subscriptions.Command{ID: id, Process: c.process, Ack: c.ack, Take: take}, onProposed)
	if err == nil {
		c.ack = nil
		c.outdated = c.outdated || outcome.Outdated
		c.last.id = id
	}
	return outcome, err
}

// emptyPage returns a reply without changes.
func (c *call) emptyPage(id int64) *sdk.SubscriptionPage {
	if c.request.Working && c.request.Ack != "" {
		return &sdk.SubscriptionPage{Ack: c.request.Ack}
	}
	return &sdk.SubscriptionPage{Ack: receipt{id: id, holder: c.process.Holder}.String()}
}

// await waits until a time, or until one of two channels is closed. It returns an empty reply if the request's wait is over.
func (c *call) await(ctx context.Context, id int64, until time.Time, changed, loginsChanged <-chan struct{}) (*sdk.SubscriptionPage, error) {
	c.last.id = id // a later change of the paths comes from another process
	_, outageChanged := c.cfg.Outage.Current()
	if err := c.cfg.NotServing(); err != nil {
		return nil, err
	}
	if !time.Now().Before(c.deadline) {
		return c.emptyPage(id), nil
	}
	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	select {
	case <-changed:
	case <-loginsChanged:
	case <-outageChanged:
	case <-timer.C:
	case <-ctx.Done():
	}
	return nil, ctx.Err()
}
