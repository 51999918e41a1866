package plugin

import (
	"context"
	"reflect"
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
	for _, want := range []sdk.Following{{}, {Backpressure: true}, {From: 7, Paths: []string{"/a/**"}, Kinds: []sdk.ChangeKind{sdk.Deleted}, Details: true}} {
		if _, err := host.Follow(t.Context(), want); err == nil {
			t.Fatal("the refusal got lost")
		}
		if got := <-core.asked; !reflect.DeepEqual(got, want) {
			t.Errorf("the core is asked for %+v, want %+v", got, want)
		}
	}
}
