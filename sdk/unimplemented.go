package sdk

import (
	"context"
	"fmt"
)

// UnimplementedHost is a [Host] that can do nothing. Embed it in a fake for a test, or in a host that limits rights, and add
// the methods that the host should have. The other methods return an error that wraps CodeUnimplemented, unless their
// comments name another result.
type UnimplementedHost struct{}

var _ Host = UnimplementedHost{}

func cannot(what string) error { return fmt.Errorf("this host cannot %s: %w", what, CodeUnimplemented) }

// Open implements [Host].
func (UnimplementedHost) Open(context.Context, Login) (Session, error) {
	return nil, cannot("open a session")
}

// Follow implements [Host].
func (UnimplementedHost) Follow(context.Context, Following) (Feed, error) {
	return nil, cannot("follow the changes")
}

// Status implements [Host].
func (UnimplementedHost) Status(context.Context) (Status, error) {
	return Status{}, cannot("report its status")
}

// Snapshot implements [Host].
func (UnimplementedHost) Snapshot(context.Context, string) (Snapshot, error) {
	return nil, cannot("take a snapshot")
}

// FollowAs implements [Host].
func (UnimplementedHost) FollowAs(context.Context, []Identity, Following) (Feed, error) {
	return nil, cannot("follow the changes for a client")
}

// SnapshotAs implements [Host].
func (UnimplementedHost) SnapshotAs(context.Context, []Identity, string) (Snapshot, error) {
	return nil, cannot("take a snapshot for a client")
}

// Sync implements [Host].
func (UnimplementedHost) Sync(context.Context) error {
	return cannot("sync without a session")
}

// AwaitOutage implements [Host].
func (UnimplementedHost) AwaitOutage(context.Context, Outage) (Outage, error) {
	return NoOutage, cannot("report its outages")
}

// Admit returns a client that has no limits.
func (UnimplementedHost) Admit(string, string, func(error)) Client { return unlimited{} }

// LogIn knows no user and no link.
func (UnimplementedHost) LogIn(_ context.Context, c Credentials) ([]Identity, error) {
	if c.AccountsOnly && c.User != "" || c.Link != (Identity{}) {
		return nil, ErrNoAccount
	}
	return nil, ErrWrongLogin
}

// AwaitRights implements [Host].
func (UnimplementedHost) AwaitRights(context.Context, []Identity, uint64) (Rights, error) {
	return Rights{}, cannot("tell the rights of a client")
}

// ReadKeys implements [Host].
func (UnimplementedHost) ReadKeys(context.Context, KeyRoot, int64, *KeyTxn) (*KeyResult, error) {
	return nil, cannot("read keys")
}

// KeyEvents implements [Host].
func (UnimplementedHost) KeyEvents(context.Context, KeyRoot, KeySpan, int64) (KeyEvents, error) {
	return KeyEvents{}, cannot("read keys")
}

// KeyStatus implements [Host].
func (UnimplementedHost) KeyStatus(context.Context, KeyRoot) (KeyStatus, error) {
	return KeyStatus{}, cannot("read keys")
}

// KeyEventPage implements [Host].
func (UnimplementedHost) KeyEventPage(context.Context, KeyRoot, KeySpan, int64, int64) (KeyEventPage, error) {
	return KeyEventPage{}, cannot("read keys")
}

// GetKeys implements [Host].
func (UnimplementedHost) GetKeys(context.Context, []Identity, KeyRoot, KeyRequest) (KeyStepResult, error) {
	return KeyStepResult{}, cannot("read keys for a client")
}

// CheckKeys implements [Host].
func (UnimplementedHost) CheckKeys(context.Context, KeyRoot, []Identity, []KeyRead) error {
	return cannot("check a client's read of keys")
}

// AwaitStreams implements [Host].
func (UnimplementedHost) AwaitStreams(context.Context, uint64) (Streams, error) {
	return Streams{}, cannot("list the streams of accounts")
}

// StreamOf implements [Host].
func (UnimplementedHost) StreamOf(context.Context, []Identity, bool) (LoginStream, error) {
	return LoginStream{}, cannot("tell the stream of a client")
}

// Measure implements [Host].
func (UnimplementedHost) Measure(context.Context) (Measures, error) {
	return Measures{}, cannot("report its measurements")
}

// LeaseTTLs implements [Host].
func (UnimplementedHost) LeaseTTLs(context.Context) (map[int64]int64, error) {
	return nil, cannot("list the leases")
}

// KeyUsers implements [Host].
func (UnimplementedHost) KeyUsers(context.Context, KeyRoot, []Identity) ([][]byte, error) {
	return nil, cannot("list the users of keys")
}

// NextChanges implements [Host].
func (UnimplementedHost) NextChanges(context.Context, Subscriber, SubscriptionRequest) (SubscriptionPage, error) {
	return SubscriptionPage{}, cannot("serve subscriptions")
}

// ManageSubscriptions implements [Host].
func (UnimplementedHost) ManageSubscriptions(context.Context, Subscriber, SubscriptionCommand) ([]Subscription, error) {
	return nil, cannot("manage subscriptions")
}

// MoveLeader implements [Host].
func (UnimplementedHost) MoveLeader(context.Context, Operator, string) error {
	return cannot("move the leadership")
}

// Sessions implements [Host].
func (UnimplementedHost) Sessions(context.Context) ([]SessionState, error) {
	return nil, cannot("list the sessions")
}

// Clients returns nil.
func (UnimplementedHost) Clients(context.Context) map[int64]ClientState { return nil }

// EndSessionAs implements [Host].
func (UnimplementedHost) EndSessionAs(context.Context, Operator, int64) error {
	return cannot("end a session for an operator")
}

// MemberStates returns nil.
func (UnimplementedHost) MemberStates(context.Context) []MemberState { return nil }

// FeatureLevels returns the zero value.
func (UnimplementedHost) FeatureLevels(context.Context) FeatureLevels { return FeatureLevels{} }
