package core

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/history"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// putMany puts keys with a prefix and a number.
func putMany(prefix string, count int) (steps []sdk.KeyStep) {
	for i := range count {
		steps = append(steps, putKey(fmt.Sprintf("%s%05d", prefix, i), "v"))
	}
	return steps
}

func (c *client) keepHistory(path string, entries int) {
	for _, folder := range []string{sdk.GroveRoot, history.Root, history.PoliciesRoot} {
		c.must(create(folder, ""))
	}
	c.must(create(history.PolicyPath(path), fmt.Sprintf(`{"keep":5,"entries":%d}`, entries)))
}

func (c *client) nodesWithHistory() int32 {
	return c.ask(sdk.Op{Kind: sdk.OpExists, Path: history.EntriesRoot}).Result.Stat.NumChildren
}

var asSuper = sdk.Login{Identities: []sdk.Identity{sdk.Super}}

func TestALargeDeleteKeepsTheHistoryWithinItsPolicy(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		c, super := openKeys(t, n), openClient(t, n, asSuper)
		c.must(onKeys(putMany("/jobs/", 3000)...))
		super.keepHistory("/etcd/jobs", 3000)
		c.must(onKeys(deleteKeys(everyKey)))
		if got := super.nodesWithHistory(); got != 1500 {
			t.Errorf("%d nodes have their two entries", got)
		}
		super.must(remove(history.PolicyPath("/etcd/jobs")))
		await(t, "the history is gone without a write", func() bool { return super.nodesWithHistory() == 0 })
	})
}

func TestADeleteUnderAHistoryMakesRoom(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(1 << 20)})
		c, super := openKeys(t, n), openClient(t, n, asSuper)
		c.must(onKeys(putMany("/jobs/", 3000)...))
		super.keepHistory("/etcd/jobs", 100_000)
		c.must(onKeys(putKey("/jobs/00000", "changed")))
		c.fill()
		time.Sleep(time.Second)
		before := n.MemoryUse().Data
		c.must(onKeys(deleteKeys(oneKey("/jobs/00000"))))
		if after := n.MemoryUse().Data; after >= before || super.nodesWithHistory() != 0 {
			t.Errorf("a delete takes the data from %d to %d bytes, and leaves %d histories", before, after, super.nodesWithHistory())
		}
		c.must(onKeys(deleteKeys(everyKey)))
		c.must(onKeys(putKey("/jobs/new", "v")))
		if saved, err := readSnapshot(bytes.NewReader(capture(t, n))); err != nil || saved.HistoryCeiling == 0 {
			t.Errorf("a snapshot lacks the ceiling: %v", err)
		}
	})
}

func TestALargeDeleteHasAllItsEventsAndAuditLines(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var mu sync.Mutex // guards audited
		audited := map[sdk.OpKind][]string{}
		n := openNode(t, Config{ID: "n1", Audit: func(a *Audited) {
			mu.Lock()
			defer mu.Unlock()
			for _, op := range a.Op.Ops {
				audited[op.Kind] = append(audited[op.Kind], op.Path)
			}
		}})
		awaitLevel(t, n)
		m, puts := newPastModel(t, n, 1), putMany("/jobs/", 1500)
		for i := range puts {
			puts[i].Data = make([]byte, 3000) // so that the delete writes blocks itself
		}
		for some := range slices.Chunk(puts, 300) {
			m.write(some...)
		}
		m.write(deleteKeys(sdk.KeyPrefix("/jobs/")), putKey("/z", "v"))
		m.wantEvents(n, everyKey, m.revision())
		m.wantKeys(n, everyKey, m.revision()-1, 2000)
		mu.Lock()
		defer mu.Unlock()
		if !slices.Equal(audited[sdk.OpPut], append(audited[sdk.OpDelete], "/past/z")) {
			t.Errorf("the audit log has %d puts and %d deletes", len(audited[sdk.OpPut]), len(audited[sdk.OpDelete]))
		}
	})
}

func TestTheKeysBeforeALargeDeleteCanBeListedInPages(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(256 << 10)})
		awaitLevel(t, n)
		m := newPastModel(t, n, 1)
		m.write(putMany("/jobs/", 2000)...)
		m.write(deleteKeys(sdk.KeyPrefix("/jobs/01")), putKey("/jobs/00500-new", "v"))
		m.write(deleteKeys(sdk.KeySpan{Start: "/jobs/001", End: "/jobs/009"}), putKey("/jobs/01500", "again"))
		m.wantKeys(n, everyKey, 2, 150)
		if _, err := getAt(t, n, everyKey, sdk.KeyQuery{Revision: 2}); !errors.Is(err, sdk.CodeTooLarge) {
			t.Errorf("a read of all keys at once gets %v", err)
		}
	})
}

// An expression judges a large delete in parts. A module sees a write whole, so the server refuses one that does not fit.
func TestRulesJudgeALargeDelete(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Memory: roomFor(2 << 20), Engine: judge(new(meddler).judge)})
		c, super := openKeys(t, n), openClient(t, n, asSuper)
		c.must(onKeys(append(putMany("/jobs/", 8200), putKey("/jobs/last", "kept"))...))
		c.enforce("/etcd/jobs/*", "old")
		if r := c.ask(onKeys(deleteKeys(everyKey))).Result.Refusal; r == nil || !strings.Contains(r.Reason, "delete fewer at a time") {
			t.Fatalf("the keys get the refusal %v", r)
		}
		if code := c.ask(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/etcd/jobs"}).Code; code != sdk.CodeTooLarge {
			t.Fatalf("the subtree gets %v", code)
		}
		super.must(set(fsm.RulesRoot+"/judge", `{"paths":["/etcd/jobs/*"],"kinds":["delete"],"reads":"old","cel":"!path.endsWith('last')"}`))
		twoParts := sdk.KeySpan{Start: "/jobs/06100", End: "/jobs/z"}
		if r := c.ask(onKeys(deleteKeys(twoParts))).Result.Refusal; r == nil || r.Path != "/etcd/jobs/last" {
			t.Fatalf("the last key gets the refusal %v", r)
		}
		if got := c.must(onKeys(deleteKeys(sdk.KeyPrefix("/jobs/0")))).Result.Keys.Steps[0].Count; got != 8200 {
			t.Errorf("%d keys were deleted", got)
		}
	})
}
