package etcd_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// fullMemory is a budget.Reserver that never has room.
type fullMemory struct{}

func (fullMemory) TryReserve(int) bool                { return false }
func (fullMemory) Reserve(context.Context, int) error { return sdk.ErrOverwhelmed }
func (fullMemory) MaxReply() int                      { return 1 << 30 }

func allocated() uint64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.TotalAlloc
}

// putLongKeys writes 100 keys with 1 MiB of names and 3 MiB of a letter, and returns the revision.
func (f *frontend) putLongKeys(letter string) (revision int64) {
	for i := range 100 {
		revision = f.put(fmt.Sprint(i, strings.Repeat("k", 10<<10)), strings.Repeat(letter, 30<<10), 0)
	}
	return revision
}

func TestAReadWithoutMemoryAllocatesNoResult(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		f, all := serve(t, node, nil), sdk.KeyPrefix("")
		old := f.putLongKeys("a")
		f.putLongKeys("b")
		for name, step := range map[string]sdk.KeyStep{
			"a range":             {Span: all},
			"a filtered range":    {Span: all, Query: sdk.KeyQuery{MinModified: 1}},
			"a delete":            {Kind: sdk.KeyDelete, Span: all, Previous: true},
			"a range of the past": {Span: all, Query: sdk.KeyQuery{Revision: old, SortBy: sdk.KeyData}},
		} {
			cost := func(memory budget.Reserver) (uint64, error) {
				time.Sleep(time.Millisecond) // the server becomes idle
				before := allocated()
				err := budget.Do(t.Context(), memory, func(ctx context.Context) error {
					_, err := node.ReadKeys(ctx, "/etcd", 0, &sdk.KeyTxn{Then: []sdk.KeyStep{step}})
					return err
				})
				return allocated() - before, err
			}
			whole := must(cost(nil))
			refused, err := cost(fullMemory{})
			if err == nil || refused > whole/2 {
				t.Errorf("%s allocates %d bytes, and %d without memory: %v", name, whole, refused, err)
			}
		}
	})
}

func TestEventsAreReservedBeforeTheyAreCollected(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := openNode(t)
		serve(t, node, nil).putLongKeys("a")
		err := budget.Do(t.Context(), fullMemory{}, func(ctx context.Context) error {
			_, err := node.KeyEventPage(ctx, "/etcd", sdk.KeyPrefix(""), 1, 0)
			return err
		})
		expect(t, "reading events without memory", err, sdk.ErrOverwhelmed)
	})
}

// pageCounter counts the pages with events that its node has built.
type pageCounter struct {
	*core.Node
	pages atomic.Int64
}

func (c *pageCounter) KeyEventPage(ctx context.Context, root sdk.KeyRoot, span sdk.KeySpan, from, offset int64) (sdk.KeyEventPage, error) {
	page, err := c.Node.KeyEventPage(ctx, root, span, from, offset)
	if len(page.Events) > 0 {
		c.pages.Add(1)
	}
	return page, err
}

// The connection has room for the events of one stream at a time.
func TestWatchersOfThePastWaitWithoutEventsAndMissNone(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := &pageCounter{Node: openNode(t)}
		f, last := serve(t, node, smallBudget), int64(0)
		for i := range 10 {
			last = f.put(fmt.Sprint(i), strings.Repeat("x", 70<<10), 0)
		}
		n := f.neighbour()
		streams := []watchStream{n.watch(1), n.watch(1), n.watch(1), n.watch(1)}
		synctest.Wait()
		expect(t, "pages before the client reads", node.pages.Load(), 1)
		var reading sync.WaitGroup
		for _, stream := range streams {
			reading.Go(func() { expect(t, "events", len(stream.until(last)), 10) })
		}
		reading.Wait()
		synctest.Wait()
		expect(t, "bytes in work", f.metric("etcd_client_bytes", "work"), 0)
	})
}

// A change and a delete have a previous value, which can be empty.
func TestWatchersThatKeepUpNeverReadTheHistory(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		node := &pageCounter{Node: openNode(t)}
		f := serve(t, node, nil)
		stream := f.watch(0)
		synctest.Wait()
		for _, value := range []string{"1", "", "3"} {
			f.put("/a", value, 0)
		}
		must(f.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("/a")}))
		expect(t, "the events", fmt.Sprint(stream.until(5)), "[/a=1@2/2/1< /a=@2/3/2</a=1@2/2/1 /a=3@2/4/3</a=@2/3/2 /a=@0/5/0</a=3@2/4/3]")
		expect(t, "pages of the history", node.pages.Load(), 0)
	})
}

func TestLargeReadsOfThePastTakeTurnsAndAreWhole(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		f := serve(t, openNode(t), smallBudget)
		old := f.putLongKeys("a")
		f.putLongKeys("b")
		var calls sync.WaitGroup
		for range 5 {
			n := f.neighbour()
			n.mu.Lock()
			n.rate = 20 << 20
			n.mu.Unlock()
			calls.Go(func() {
				letters := 0
				for _, kv := range must(n.Range(t.Context(), &pb.RangeRequest{Key: allKeys, RangeEnd: allKeys, Revision: old})).Kvs {
					letters += strings.Count(string(kv.Value), "a")
				}
				expect(t, "old letters", letters, 3000<<10)
			})
		}
		f.settle()
		calls.Wait()
		f.checkServed("other")
	})
}
