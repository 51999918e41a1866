package etcd_test

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/simtest"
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
