package plugin

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// askedCore is a host that reports what a reader has asked for, and refuses it.
type askedCore struct {
	sdk.Host
	asked chan sdk.Following
}

func (c askedCore) Follow(_ context.Context, want sdk.Following) (sdk.Feed, error) {
	c.asked <- want
	return nil, sdk.ErrNotServing
}

// The core learns the plugin's filter, and whether it wants details.
func TestFollowingReachesTheCore(t *testing.T) {
	core := askedCore{asked: make(chan sdk.Following, 1)}
	host, cut := connect(t, core)
	defer func() { _ = cut() }()
	for _, want := range []sdk.Following{
		{}, {Backpressure: true}, {RightsAfter: new(int64)}, {WholeBelow: "/a"},
		{From: 7, Paths: []string{"/a/**"}, Kinds: []sdk.ChangeKind{sdk.Deleted}, Details: true},
	} {
		if _, err := host.Follow(t.Context(), want); err == nil {
			t.Fatal("the refusal got lost")
		}
		if got := <-core.asked; !reflect.DeepEqual(got, want) {
			t.Errorf("the core is asked for %+v, want %+v", got, want)
		}
	}
}

// identityCore is a host that reports for whom a feed or a snapshot is asked, and refuses it.
type identityCore struct {
	sdk.Host
	asked chan []sdk.Identity
}

func (c identityCore) FollowAs(_ context.Context, who []sdk.Identity, _ sdk.Following) (sdk.Feed, error) {
	c.asked <- who
	return nil, sdk.ErrNotServing
}

func (c identityCore) SnapshotAs(_ context.Context, who []sdk.Identity, _ string) (sdk.Snapshot, error) {
	c.asked <- who
	return nil, sdk.ErrNotServing
}

// The identities reach the core, also when there are none. A core that cannot limit its feed does not show everything.
func TestIdentitiesReachTheCore(t *testing.T) {
	core := identityCore{asked: make(chan []sdk.Identity, 2)}
	host, cut := connect(t, core)
	defer func() { _ = cut() }()
	reader := sdk.Host(host).(sdk.IdentityReader)
	for _, who := range [][]sdk.Identity{nil, {{Scheme: "digest", ID: "ann:hash"}}} {
		_, feedErr := reader.FollowAs(t.Context(), who, sdk.Following{})
		_, snapshotErr := reader.SnapshotAs(t.Context(), who, "/")
		if !errors.Is(feedErr, sdk.ErrNotServing) || !errors.Is(snapshotErr, sdk.ErrNotServing) {
			t.Fatal(feedErr, snapshotErr)
		}
		if feed, snapshot := <-core.asked, <-core.asked; !slices.Equal(feed, who) || !slices.Equal(snapshot, who) {
			t.Errorf("the core is asked for %v and %v, want %v", feed, snapshot, who)
		}
	}
	plain, cutPlain := connect(t, askedCore{})
	defer func() { _ = cutPlain() }()
	if _, err := sdk.Host(plain).(sdk.IdentityReader).FollowAs(t.Context(), nil, sdk.Following{}); !errors.Is(err, sdk.CodeUnimplemented) {
		t.Errorf("a core without the interface: %v", err)
	}
}

// A plugin learns where to go on after transactions that no frame can hold.
func TestTransactionsBeyondAFrameBecomeAGap(t *testing.T) {
	if testing.Short() {
		t.Skip("it encodes 97 MiB")
	}
	change := sdk.Change{Kind: sdk.Changed, Path: "/a", Data: make([]byte, 1<<20)}
	list := []sdk.Transaction{
		{Zxid: 7, Changes: []sdk.Change{change}},
		{Zxid: 9, Changes: slices.Repeat([]sdk.Change{change}, maxFrame/len(change.Data))},
	}
	if encoded, err := encodeOrGap(1, list[:1]); err != nil || len(encoded) < len(change.Data) {
		t.Errorf("a transaction that fits gets %d bytes and the error %v", len(encoded), err)
	}
	var gap *sdk.CompactedError
	if _, err := encodeOrGap(1, list); !errors.As(err, &gap) || gap.Floor != 9 {
		t.Errorf("the plugin gets the error %v", err)
	}
}
