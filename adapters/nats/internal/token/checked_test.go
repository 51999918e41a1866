package token

import (
	"context"
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// changingHost has a feed that returns one transaction for each read, and rights that the test sets.
type changingHost struct {
	sdk.UnimplementedHost
	rights sdk.Rights
}

func (h *changingHost) AwaitRights(context.Context, []sdk.Identity, uint64) (sdk.Rights, error) {
	return h.rights, nil
}

func (*changingHost) FollowAs(context.Context, []sdk.Identity, sdk.Following) (sdk.Feed, error) {
	return endlessFeed{}, nil
}

type endlessFeed struct{ sdk.Feed }

func (endlessFeed) Next(context.Context, []sdk.Transaction) (int, error) { return 1, nil }

func TestPublisherDropsAReadDuringWhichItsRightsMayHaveDiffered(t *testing.T) {
	for story, c := range map[string]struct {
		rights sdk.Rights
		passed int
		err    error
	}{
		"no rights change":                  {sdk.Rights{Version: 1, Changes: 7}, 1, nil},
		"another account's rights change":   {sdk.Rights{Version: 1, Changes: 8}, 1, nil},
		"the token's rights change":         {sdk.Rights{Version: 2, Changes: 8}, 0, errOtherRights},
		"a space of the token is removed":   {sdk.Rights{Version: 1, Changes: 8, SpaceRemoved: 40}, 0, errOtherRights},
		"a right is taken, then given back": {sdk.Rights{Version: 1, Changes: 9}, 0, errOtherRights},
	} {
		t.Run(story, func(t *testing.T) {
			turn, end := context.WithCancelCause(t.Context())
			defer end(nil)
			host := &changingHost{rights: sdk.Rights{Version: 1, Changes: 7}}
			feed, err := newCheckedHost(turn, end, host, nil, host.rights).Follow(turn, sdk.Following{})
			if err != nil {
				t.Fatal(err)
			}
			host.rights = c.rights
			passed, err := feed.Next(turn, make([]sdk.Transaction, 1))
			if passed != c.passed || !errors.Is(err, c.err) || !errors.Is(context.Cause(turn), c.err) {
				t.Errorf("the read passes %d with the error %v, and the turn ends with %v; want %d and %v",
					passed, err, context.Cause(turn), c.passed, c.err)
			}
		})
	}
}
