package sdk

import (
	"context"
	"fmt"
)

// CompleteHost has every capability that a [Host] can have: every method of the optional interfaces, such as [Syncer]
// and [KeyReader]. Each method calls the host, or answers with an error that wraps CodeUnimplemented if the host lacks it.
// Choose a fallback by that error and not by a type assertion: the host of a plugin has the method even if its server is too
// old for it.
//
// A method without an error says in its comment what it returns instead, and so does LogIn.
//
// Every type assertion on a CompleteHost succeeds. So pass the host itself to code that may still use one.
type CompleteHost struct{ Host }

// Complete returns a host with every capability. It is cheap enough to call for each request.
func Complete(host Host) CompleteHost { return CompleteHost{host} }

// HostWrapper is a Host that changes some methods of another one. [CompleteHost] looks for each capability in the wrapper
// first, and then in the host behind it, so the wrapper forwards nothing by hand.
//
// A host that hides data or limits rights must not be a HostWrapper, and must not embed a CompleteHost. The next capability
// would get round it.
type HostWrapper interface {
	// WrappedHost returns the host that answers whatever the wrapper has no method for.
	WrappedHost() Host
}

// Capability returns the first host that is a T, going from host through each [HostWrapper]. It is for interfaces of other
// packages; for those of this one, use [Complete].
func Capability[T any](host Host) (found T, ok bool) {
	for {
		found, ok = host.(T)
		if ok {
			return found, true
		}
		wrapper, wraps := host.(HostWrapper)
		if !wraps {
			return found, false
		}
		host = wrapper.WrappedHost()
	}
}

// cannot returns the error of a host that lacks a capability.
func cannot(what string) error {
	return fmt.Errorf("this server cannot %s: %w", what, CodeUnimplemented)
}

// WrappedHost implements [HostWrapper].
func (h CompleteHost) WrappedHost() Host { return h.Host }

// Admit implements [Gate]. For a host without a gate it returns a client that has no limits.
func (h CompleteHost) Admit(frontend, address string, disconnect func(why error)) Client {
	if host, ok := Capability[Gate](h.Host); ok {
		return host.Admit(frontend, address, disconnect)
	}
	return unlimited{}
}

// LogIn implements [Authenticator]. A host without accounts knows no user.
func (h CompleteHost) LogIn(ctx context.Context, c Credentials) ([]Identity, error) {
	if host, ok := Capability[Authenticator](h.Host); ok {
		return host.LogIn(ctx, c)
	}
	if c.AccountsOnly && c.User != "" {
		return nil, ErrNoAccount
	}
	return nil, ErrWrongLogin
}

// AwaitRights implements [Authenticator].
func (h CompleteHost) AwaitRights(ctx context.Context, who []Identity, known uint64) (Rights, error) {
	if host, ok := Capability[Authenticator](h.Host); ok {
		return host.AwaitRights(ctx, who, known)
	}
	return Rights{}, cannot("tell the rights of a client")
}

// AwaitStreams implements [StreamKeeper].
func (h CompleteHost) AwaitStreams(ctx context.Context, known uint64) (Streams, error) {
	if host, ok := Capability[StreamKeeper](h.Host); ok {
		return host.AwaitStreams(ctx, known)
	}
	return Streams{}, cannot("list the streams of accounts")
}

// StreamOf implements [StreamKeeper].
func (h CompleteHost) StreamOf(ctx context.Context, who []Identity, add bool) (LoginStream, error) {
	if host, ok := Capability[StreamKeeper](h.Host); ok {
		return host.StreamOf(ctx, who, add)
	}
	return LoginStream{}, cannot("tell the stream of a client")
}

// Snapshot implements [Snapshotter].
func (h CompleteHost) Snapshot(ctx context.Context, path string) (Snapshot, error) {
	if host, ok := Capability[Snapshotter](h.Host); ok {
		return host.Snapshot(ctx, path)
	}
	return nil, cannot("take a snapshot")
}

// FollowAs implements [IdentityReader].
func (h CompleteHost) FollowAs(ctx context.Context, who []Identity, want Following) (Feed, error) {
	if host, ok := Capability[IdentityReader](h.Host); ok {
		return host.FollowAs(ctx, who, want)
	}
	return nil, cannot("follow the changes for a client")
}

// SnapshotAs implements [IdentityReader].
func (h CompleteHost) SnapshotAs(ctx context.Context, who []Identity, path string) (Snapshot, error) {
	if host, ok := Capability[IdentityReader](h.Host); ok {
		return host.SnapshotAs(ctx, who, path)
	}
	return nil, cannot("take a snapshot for a client")
}

// ReadKeys implements [KeyReader].
func (h CompleteHost) ReadKeys(ctx context.Context, root KeyRoot, revision int64, txn *KeyTxn) (*KeyResult, error) {
	if host, ok := Capability[KeyReader](h.Host); ok {
		return host.ReadKeys(ctx, root, revision, txn)
	}
	return nil, cannot("read keys")
}

// KeyEvents implements [KeyReader].
func (h CompleteHost) KeyEvents(ctx context.Context, root KeyRoot, span KeySpan, from int64) (KeyEvents, error) {
	if host, ok := Capability[KeyReader](h.Host); ok {
		return host.KeyEvents(ctx, root, span, from)
	}
	return KeyEvents{}, cannot("read keys")
}

// KeyStatus implements [KeyReader].
func (h CompleteHost) KeyStatus(ctx context.Context, root KeyRoot) (KeyStatus, error) {
	if host, ok := Capability[KeyReader](h.Host); ok {
		return host.KeyStatus(ctx, root)
	}
	return KeyStatus{}, cannot("read keys")
}

// KeyEventPage implements [KeyEventPager]. For a reader of keys that has no pages, it returns whole revisions.
func (h CompleteHost) KeyEventPage(ctx context.Context, root KeyRoot, span KeySpan, from, offset int64) (KeyEventPage, error) {
	reader, _ := Capability[KeyReader](h.Host) // a pager behind this reader would get round its KeyEvents
	if pager, ok := reader.(KeyEventPager); ok {
		return pager.KeyEventPage(ctx, root, span, from, offset)
	}
	events, err := h.KeyEvents(ctx, root, span, from)
	return KeyEventPage{KeyEvents: events}, err
}

// GetKeys implements [KeyGetter].
func (h CompleteHost) GetKeys(ctx context.Context, who []Identity, root KeyRoot, request KeyRequest) (KeyStepResult, error) {
	if host, ok := Capability[KeyGetter](h.Host); ok {
		return host.GetKeys(ctx, who, root, request)
	}
	return KeyStepResult{}, cannot("read keys for a client")
}

// CheckKeys implements [KeyChecker].
func (h CompleteHost) CheckKeys(ctx context.Context, root KeyRoot, who []Identity, reads []KeyRead) error {
	if host, ok := Capability[KeyChecker](h.Host); ok {
		return host.CheckKeys(ctx, root, who, reads)
	}
	return cannot("check a client's read of keys")
}

// Sync implements [Syncer].
func (h CompleteHost) Sync(ctx context.Context) error {
	if host, ok := Capability[Syncer](h.Host); ok {
		return host.Sync(ctx)
	}
	return cannot("sync without a session")
}

// AwaitOutage implements [OutageReporter]. The function [AwaitOutage] has a fallback.
func (h CompleteHost) AwaitOutage(ctx context.Context, known Outage) (Outage, error) {
	if host, ok := Capability[OutageReporter](h.Host); ok {
		return host.AwaitOutage(ctx, known)
	}
	return known, cannot("report its outages")
}

// Measure implements [Maintainer].
func (h CompleteHost) Measure(ctx context.Context) (Measures, error) {
	if host, ok := Capability[Maintainer](h.Host); ok {
		return host.Measure(ctx)
	}
	return Measures{}, cannot("report its measurements")
}

// LeaseTTLs implements [Maintainer].
func (h CompleteHost) LeaseTTLs(ctx context.Context) (map[int64]int64, error) {
	if host, ok := Capability[Maintainer](h.Host); ok {
		return host.LeaseTTLs(ctx)
	}
	return nil, cannot("list the leases")
}

// KeyUsers implements [Maintainer].
func (h CompleteHost) KeyUsers(ctx context.Context, root KeyRoot, who []Identity) ([][]byte, error) {
	if host, ok := Capability[Maintainer](h.Host); ok {
		return host.KeyUsers(ctx, root, who)
	}
	return nil, cannot("list the users of keys")
}

// MoveLeader implements [Maintainer].
func (h CompleteHost) MoveLeader(ctx context.Context, by Operator, member string) error {
	if host, ok := Capability[Maintainer](h.Host); ok {
		return host.MoveLeader(ctx, by, member)
	}
	return cannot("move the leadership")
}

// Sessions implements [Inspector].
func (h CompleteHost) Sessions(ctx context.Context) ([]SessionState, error) {
	if host, ok := Capability[Inspector](h.Host); ok {
		return host.Sessions(ctx)
	}
	return nil, cannot("list the sessions")
}

// EndSession implements [Ender].
func (h CompleteHost) EndSession(ctx context.Context, id int64) error {
	if host, ok := Capability[Ender](h.Host); ok {
		return host.EndSession(ctx, id)
	}
	return cannot("end the session of another client")
}

// EndSessionAs implements [OperatorEnder].
func (h CompleteHost) EndSessionAs(ctx context.Context, by Operator, id int64) error {
	if host, ok := Capability[OperatorEnder](h.Host); ok {
		return host.EndSessionAs(ctx, by, id)
	}
	return cannot("end a session for an operator")
}

// MemberStates implements [Surveyor]. It returns nil if the host cannot ask its members.
func (h CompleteHost) MemberStates(ctx context.Context) []MemberState {
	if host, ok := Capability[Surveyor](h.Host); ok {
		return host.MemberStates(ctx)
	}
	return nil
}

// FeatureLevels implements [Leveler]. It returns the zero value if the host cannot ask its members.
func (h CompleteHost) FeatureLevels(ctx context.Context) FeatureLevels {
	if host, ok := Capability[Leveler](h.Host); ok {
		return host.FeatureLevels(ctx)
	}
	return FeatureLevels{}
}

// Clients implements [Locator]. It returns nil if the host cannot ask its members.
func (h CompleteHost) Clients(ctx context.Context) map[int64]ClientState {
	if host, ok := Capability[Locator](h.Host); ok {
		return host.Clients(ctx)
	}
	return nil
}
