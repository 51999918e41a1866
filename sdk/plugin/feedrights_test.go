package plugin

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// changedRights is a host, and its feed, whose reader has other rights.
type changedRights struct{ identityCore }

func (c changedRights) FollowAs(context.Context, []sdk.Identity, sdk.Following) (sdk.Feed, error) {
	return c, nil
}

func (changedRights) Next(context.Context, []sdk.Transaction) (int, error) {
	return 0, errors.Join(sdk.ErrRightsChanged, &sdk.CompactedError{Floor: 9})
}

func (changedRights) Close() error { return nil }

func TestChangedRightsReachThePlugin(t *testing.T) {
	host, _ := connect(t, changedRights{})
	feed, err := host.FollowAs(t.Context(), nil, sdk.Following{RightsAfter: new(int64)})
	if err != nil {
		t.Fatal(err)
	}
	defer feed.Close()
	_, err = feed.Next(t.Context(), make([]sdk.Transaction, 1))
	if gap, ok := errors.AsType[*sdk.CompactedError](err); !ok || gap.Floor != 9 || !errors.Is(err, sdk.ErrRightsChanged) {
		t.Errorf("the feed ends with %v", err)
	}
}

func TestFeedFailsIfTheServerIgnoresRightsAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := newRemote(t.Context(), newLink(nil))
		failed := make(chan error, 1)
		go func() {
			_, err := host.FollowAs(t.Context(), nil, sdk.Following{RightsAfter: new(int64)})
			failed <- err
		}()
		synctest.Wait()
		answer := &pluginpb.Frame{Id: 1, Body: &pluginpb.Frame_Followed{Followed: &pluginpb.Followed{ForReader: true}}}
		if err := host.handle(delivery{id: 1, frame: answer}); err != nil {
			t.Fatal(err)
		}
		if err := <-failed; !errors.Is(err, sdk.CodeUnimplemented) {
			t.Errorf("FollowAs returns %v", err)
		}
	})
}
