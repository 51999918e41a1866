package plugins

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// deletesFeed returns a small transaction, and then one with so many changes.
type deletesFeed int

func (f deletesFeed) Next(_ context.Context, dst []sdk.Transaction) (int, error) {
	return copy(dst, []sdk.Transaction{{Zxid: 1, Changes: make([]sdk.Change, 1)}, {Zxid: 2, Changes: make([]sdk.Change, f)}}), nil
}

func (deletesFeed) Close() error { return nil }

// A plugin has memory for one copy of a large delete, and the feed that has it stalls for a while.
func TestFeedsTakeALargeTransactionInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := newFeedMemory(3000 * changeMemory)
		read := func(who string, changes int, owner feedOwner, wantGap bool) sdk.Feed {
			feed := &boundedFeed{Feed: deletesFeed(changes), memory: memory, owner: owner}
			n, err := feed.Next(t.Context(), make([]sdk.Transaction, 2))
			gap, isGap := errors.AsType[*sdk.CompactedError](err)
			if isGap != wantGap || isGap && (n != 1 || gap.Floor != 2) || !isGap && n != 2 {
				t.Errorf("%s gets %d transactions, and the error %v", who, n, err)
			}
			return feed
		}
		read("a feed of a delete that never fits", 3001, ofPlugin, true)
		stalled := read("the first client", 2000, ofClient, false)
		read("a client behind the stalled one", 2000, ofClient, true)
		read("the plugin itself", 2000, ofPlugin, false)
		go read("a client whose turn comes in time", 2000, ofClient, false)
		synctest.Wait()
		_ = stalled.Close()
		synctest.Wait()
	})
}

// streamsHost has one stream, and a large delete in each feed.
type streamsHost struct {
	sdk.UnimplementedHost
	reader []sdk.Identity
}

func (streamsHost) Status(context.Context) (sdk.Status, error) { return sdk.Status{}, nil }

func (h streamsHost) AwaitStreams(context.Context, uint64) (sdk.Streams, error) {
	return sdk.Streams{List: []sdk.Stream{{Reader: h.reader}}}, nil
}

func (streamsHost) FollowAs(context.Context, []sdk.Identity, sdk.Following) (sdk.Feed, error) {
	return deletesFeed(2000), nil
}

func TestStreamWaitsBehindAStalledClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader := []sdk.Identity{{Scheme: sdk.SchemeCredential, ID: "ann/stream-7"}}
		grant, _ := ParseGrant([]string{"feed", "streams", "as:world:anyone"})
		host := newLimited(streamsHost{reader: reader}, "nats", grant, feedPace{})
		host.feedMemory = newFeedMemory(3000 * changeMemory)
		_, _ = host.AwaitStreams(t.Context(), 0)
		read := func(who []sdk.Identity) (sdk.Feed, error) {
			feed, err := host.FollowAs(t.Context(), who, sdk.Following{})
			if err == nil {
				_, err = feed.Next(t.Context(), make([]sdk.Transaction, 2))
			}
			return feed, err
		}
		stalled, _ := read(nil)
		done := make(chan error, 1)
		go func() {
			_, err := read(reader)
			done <- err
		}()
		time.Sleep(2 * feedMemoryWait)
		if _, err := read(nil); err == nil || len(done) > 0 {
			t.Errorf("another client gets the error %v, and the stream has continued: %v", err, len(done) > 0)
		}
		_ = stalled.Close()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestStreamDoesNotWaitForItsOwnMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		feed := &boundedFeed{memory: newFeedMemory(3), owner: ofStream}
		for range 2 {
			if !feed.acquire(t.Context(), 2) {
				t.Error("the stream gets a gap")
			}
		}
	})
}
