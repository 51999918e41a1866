package conform

import (
	"context"
	"errors"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// fullFeed always has a transaction ready.
type fullFeed struct{ sdk.Feed }

func (fullFeed) Next(_ context.Context, dst []sdk.Transaction) (int, error) {
	dst[0].Zxid = 7
	return 1, nil
}

// The check "compaction" cuts the feed and then writes the change that the program must miss.
func TestFeedGivesNothingAfterItWasCut(t *testing.T) {
	w := newWitness(nil)
	feed := &seenFeed{seen: w.enter(nil, fullFeed{})}
	w.cutAll(sdk.ErrNotServing)
	if n, err := feed.Next(t.Context(), make([]sdk.Transaction, 1)); n != 0 || !errors.Is(err, sdk.ErrNotServing) || w.last() != 0 {
		t.Errorf("the feed gave %d transactions, up to zxid %d; error %v", n, w.last(), err)
	}
}
