package plugins

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Limit returns a host that does only what is granted. It stands on the host's side of the border, where a plugin
// cannot get round it. An operation that is not granted is answered in its turn with CodeNoAuth, or CodeUnimplemented
// for a kind that no grant speaks of, and has no effect. If the host's status says that it requires a login, a client
// without one gets CodeAuthRequired.
func Limit(host sdk.Host, grant Grant) sdk.Host { return newLimited(host, "", grant, feedPace{}) }

func newLimited(host sdk.Host, name string, grant Grant, pace feedPace) *limited {
	return &limited{
		Host: host, logins: &logins{host: host, plugin: name}, name: name, grant: grant, pace: pace, traffic: new(traffic),
		strangers: &strangers{host: host, exempt: grant.mayBe(sdk.Anyone)},
	}
}

// limited is a host that does only what is granted. It must not embed Host: a plugin gets a method only through a method
// here that checks its grant, and TestCapabilities asks for a decision on each.
type limited struct {
	sdk.UnimplementedHost
	Host   sdk.Host
	logins *logins
	name   string // of the plugin
	grant  Grant
	pace   feedPace

	explains   bool // see Spec.explains
	strangers  *strangers
	feedMemory *feedMemory // nil for no limit
	slots      *slots      // likewise
	traffic    *traffic
	streams    atomic.Pointer[[]sdk.Stream] // that the plugin has been told last
}

// feedPace holds the fields of sdk.Following that the operator decides on.
type feedPace struct {
	linger       time.Duration
	backpressure bool
}

// Open implements sdk.Host.
func (l *limited) Open(ctx context.Context, login sdk.Login) (_ sdk.Session, err error) {
	if login.Address, err = clientIP(login.Address); err != nil {
		return nil, err
	}
	return openAs(l.logins, login.Identities, func(c claim) (sdk.Session, error) {
		if err := l.grant.login(c.who, c.proved); err != nil {
			return nil, err
		}
		mustLogIn, err := l.strangers.mustLogIn(ctx, l.grant, c)
		if err != nil {
			return nil, err
		}
		login.Identities = c.who
		return l.open(ctx, login, mustLogIn)
	})
}

func (l *limited) open(ctx context.Context, login sdk.Login, mustLogIn bool) (sdk.Session, error) {
	login.Frontend, login.AnyKeyUser = l.name, login.AnyKeyUser && l.name == ""
	if client, ok := login.Client.(limitedClient); ok {
		login.Client = client.Client // the core needs its own
	}
	for _, id := range login.Identities {
		if id.Scheme == sdk.SchemeFrontend {
			return l.openOwn(ctx, login, id)
		}
	}
	if mustLogIn {
		login.Require.Named, login.Require.AnyDigest = true, l.strangers.digest
	}
	slot, err := l.slots.take(ctx, l.Host, login.Identities)
	if err != nil {
		return nil, err
	}
	session, err := l.Host.Open(ctx, login)
	if err != nil {
		slot.release()
		return nil, err
	}
	granted := l.limit(session, l.grant.op, slot)
	if l.explains {
		return &explainingSession{limitedSession: granted, grant: l.grant, refusals: map[uint64]*sdk.Refusal{}}, nil
	}
	return granted, nil
}

func (l *limited) limit(session sdk.Session, check func(*sdk.Op) sdk.Code, slot *slot) *limitedSession {
	granted := &limitedSession{
		Session: session, check: check, logins: l.logins, strangers: l.strangers, traffic: l.traffic, closed: count(&l.traffic.sessions),
		slot: slot,
	}
	l.traffic.connected.Store(granted, nil)
	return granted
}

// identitiesOf returns those of a session's client, if the session tells them.
func identitiesOf(session sdk.Session) []sdk.Identity {
	if s, ok := session.(interface{ Identities() []sdk.Identity }); ok {
		return s.Identities()
	}
	return nil
}

// AwaitOutage implements sdk.Host. It needs no grant.
func (l *limited) AwaitOutage(ctx context.Context, known sdk.Outage) (sdk.Outage, error) {
	return l.Host.AwaitOutage(ctx, known)
}

// Admit implements sdk.Host. A plugin's clients appear under its name.
func (l *limited) Admit(frontend, address string, disconnect func(why error)) sdk.Client {
	return limitedClient{l.Host.Admit(cmp.Or(l.name, frontend), address, disconnect), l.name, l.grant, l.logins}
}

// limitedClient is a client that reports refusals only for the identities that are granted.
type limitedClient struct {
	sdk.Client
	name   string // of the plugin
	grant  Grant
	logins *logins
}

// RefuseLarge implements sdk.Client.
func (c limitedClient) RefuseLarge(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	claimed, err := c.logins.resolve(who)
	if who = claimed.who; err != nil || c.grant.login(who, claimed.proved) != nil {
		who = nil
	}
	if c.name != "" {
		who = append([]sdk.Identity{{Scheme: sdk.SchemeFrontend, ID: c.name}}, who...)
	}
	return c.Client.RefuseLarge(who, op)
}

// Follow implements sdk.Host.
func (l *limited) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	return l.follow(want, ofPlugin, nil, func(want sdk.Following) (sdk.Feed, error) { return l.Host.Follow(ctx, want) })
}

// FollowAs implements sdk.Host. The identities need no grant, because they only hide changes. A credential
// needs its login, and so does the client if the server requires one.
func (l *limited) FollowAs(ctx context.Context, who []sdk.Identity, want sdk.Following) (sdk.Feed, error) {
	owner := ofClient
	if l.isStream(who) {
		owner = ofStream
	}
	return openAs(l.logins, who, func(c claim) (sdk.Feed, error) {
		who, err := l.strangers.admit(ctx, l.grant, c)
		if err != nil {
			return nil, err
		}
		slot, err := l.slots.take(ctx, l.Host, who)
		if err != nil {
			return nil, err
		}
		feed, err := l.follow(want, owner, slot, func(want sdk.Following) (sdk.Feed, error) { return l.Host.FollowAs(ctx, who, want) })
		if err != nil {
			slot.release()
		}
		return feed, err
	})
}

func (l *limited) follow(want sdk.Following, owner feedOwner, slot *slot, open func(sdk.Following) (sdk.Feed, error)) (sdk.Feed, error) {
	if len(l.grant.feed) == 0 {
		return nil, notGranted("feed:/PATH/**")
	}
	want.Linger, want.Backpressure = l.pace.linger, want.Backpressure && l.pace.backpressure
	feed, err := open(want)
	if err != nil {
		return nil, err
	}
	granted := &limitedFeed{Feed: feed, grant: l.grant, traffic: l.traffic, slot: slot}
	l.traffic.feeds.Store(granted, nil)
	if l.feedMemory == nil {
		return granted, nil
	}
	return &boundedFeed{Feed: granted, memory: l.feedMemory, owner: owner}, nil
}

// Snapshot implements sdk.Host: of what may be followed, all of it.
func (l *limited) Snapshot(ctx context.Context, path string) (sdk.Snapshot, error) {
	if err := l.checkSnapshot(path); err != nil {
		return nil, err
	}
	return l.traffic.countSnapshot(l.Host.Snapshot(ctx, path))
}

// SnapshotAs implements sdk.Host.
func (l *limited) SnapshotAs(ctx context.Context, who []sdk.Identity, path string) (sdk.Snapshot, error) {
	if err := l.checkSnapshot(path); err != nil {
		return nil, err
	}
	return openAs(l.logins, who, func(c claim) (sdk.Snapshot, error) {
		who, err := l.strangers.admit(ctx, l.grant, c)
		if err != nil {
			return nil, err
		}
		return l.traffic.countSnapshot(l.Host.SnapshotAs(ctx, who, path))
	})
}

func (l *limited) checkSnapshot(path string) error {
	if allowBelow(l.grant.feed, path) != sdk.OK {
		return fmt.Errorf("snapshot of %s: %w", path, notGranted(below("feed", path)))
	}
	return nil
}

// limitedFeed is a feed without the changes that are not granted. A transaction of which nothing is left becomes a
// progress mark, which says nothing of who wrote and when.
type limitedFeed struct {
	sdk.Feed
	grant   Grant
	traffic *traffic
	slot    *slot
	inUse   atomic.Int64 // the Time of the first transaction that Next has returned, until its next call; otherwise 0
}

// Next implements sdk.Feed.
func (f *limitedFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	f.inUse.Store(0)
	n, err := f.Feed.Next(ctx, dst)
	if n = f.grant.pick(dst[:n]); n > 0 {
		f.inUse.Store(dst[0].Time)
		f.traffic.transactions.Add(int64(n))
	}
	return n, err
}

// Close implements sdk.Feed.
func (f *limitedFeed) Close() error {
	f.traffic.feeds.Delete(f)
	f.slot.release()
	return f.Feed.Close()
}

// pick leaves what is granted, and returns how many transactions that is. Of progress marks that follow one another
// the last is enough.
func (g Grant) pick(list []sdk.Transaction) int {
	n := 0
	for _, t := range list {
		t.Changes = g.changes(t.Changes)
		if len(t.Changes) == 0 {
			t = sdk.Transaction{Zxid: t.Zxid}
			if n > 0 && len(list[n-1].Changes) == 0 {
				n--
			}
		}
		list[n] = t
		n++
	}
	return n
}

// changes are those that are granted. The list itself belongs to the core, and is left as it is.
func (g Grant) changes(all []sdk.Change) []sdk.Change {
	hidden := func(c sdk.Change) bool { return !fits(g.feed, c.Path) }
	if !slices.ContainsFunc(all, hidden) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), hidden)
}

// limitedSession is a session that does only what is granted.
type limitedSession struct {
	sdk.Session
	check     func(*sdk.Op) sdk.Code // returns OK for an operation that is granted
	logins    *logins
	strangers *strangers
	before    atomic.Uint64 // 1 + the number of all revocations when the oldest waiting OpAuth was submitted; 0: not known

	traffic *traffic
	closed  func() // takes the session off the count
	slot    *slot
}

// Close implements sdk.Session.
func (s *limitedSession) Close() error {
	s.traffic.connected.Delete(s)
	s.closed()
	s.slot.release()
	return s.Session.Close()
}

// Next implements sdk.Session. The plugin may use the identities in the reply to an OpAuth like those of LogIn.
func (s *limitedSession) Next(ctx context.Context, dst []sdk.Message) (int, error) {
	n, err := s.Session.Next(ctx, dst)
	if errors.Is(err, sdk.ErrSessionClosed) {
		s.traffic.connected.Delete(s)
	}
	s.traffic.messages.Add(int64(n))
	for i := range dst[:n] {
		switch m := &dst[i]; {
		case m.Code == sdk.CodeAuthRequired:
			s.strangers.note()
		case m.Kind == sdk.OpAuth:
			full := s.slot.moveTo(access.UserOf(identitiesOf(s.Session)))
			if full != nil {
				return 0, fmt.Errorf("%w: %w", sdk.ErrSessionClosed, full)
			}
			before := max(s.before.Swap(0), 1) - 1
			if slices.ContainsFunc(m.Result.Who, isVerified) {
				m.Result.Who = s.logins.withStandIn(before, m.Result.Who)
				s.logins.remember(m.Result.Who)
			}
		}
	}
	return n, err
}

// isVerified reports whether an identity shows that the server has checked a password. Every password proves a digest.
func isVerified(id sdk.Identity) bool { return id.Scheme != sdk.SchemeDigest }

// Submit implements sdk.Session. In the place of an operation that is not granted goes one that makes the core give
// the answer: so it comes in its turn, after the answers to what was submitted before.
func (s *limitedSession) Submit(ctx context.Context, cookie uint64, op *sdk.Op) error {
	s.traffic.operations.Add(1)
	if code := s.check(op); code != sdk.OK {
		if auditor, ok := s.Session.(sdk.Auditor); ok {
			auditor.AuditRefusal(op, sdk.Rejection{Op: -1, Code: code, Reason: "this is not granted to the plugin"})
		}
		op = &sdk.Op{Kind: sdk.OpError, Version: int32(code)}
	}
	if op.Kind == sdk.OpAuth {
		_, now := s.logins.revocations(nil)
		s.before.CompareAndSwap(0, 1+now)
	}
	return s.Session.Submit(ctx, cookie, op)
}

// LogIn implements sdk.Host.
func (l *limited) LogIn(ctx context.Context, c sdk.Credentials) ([]sdk.Identity, error) {
	if !l.grant.servesKeys(c.Keys) {
		c.Keys = ""
	}
	if c.Link != (sdk.Identity{}) && !l.grant.mayBe(c.Link) {
		return nil, sdk.ErrNoAccount
	}
	return l.logins.LogIn(ctx, c)
}

// AwaitRights implements sdk.Host. A client that must log in first has no rights.
func (l *limited) AwaitRights(ctx context.Context, who []sdk.Identity, known uint64) (sdk.Rights, error) {
	c, err := l.logins.resolve(who)
	if err == nil {
		who, err = l.strangers.admit(ctx, l.grant, c)
	}
	if err != nil {
		return sdk.Rights{}, err
	}
	return l.Host.AwaitRights(ctx, who, known)
}
