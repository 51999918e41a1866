package copier

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

// eventsWait is how long the copy waits for the events of etcd's newest revision. Once that is compacted it may have none.
const eventsWait = 2 * time.Second

// jump brings Grove to a revision of etcd without the revisions between. It writes the keys that differ, each at its own
// revision. Grove may be empty, or have an earlier revision, or a part of an interrupted jump.
type jump struct {
	from     side
	target   *target
	progress *progress
	base     int64 // the revision to reach

	last   []*mvccpb.Event // of base, which a watcher can still ask for
	events []*mvccpb.Event // of the revisions before
	stale  [][]byte        // the keys that etcd has deleted before base
}

// run jumps. The revisions before base count as compacted afterwards.
func (j *jump) run(ctx context.Context) error {
	if err := j.readLast(ctx); err != nil {
		return err
	}
	if err := j.readDifferences(ctx); err != nil {
		return err
	}
	events := j.plan()
	j.target.note.Base = j.base
	if err := j.target.record(ctx, false); err != nil {
		return err
	}
	err := j.target.apply(ctx, events, func(written int) {
		j.progress.count("copied %d of %d keys", int64(written), int64(len(events)))
	})
	if err != nil {
		return err
	}
	return j.target.compact(ctx, j.base)
}

// compact drops the revisions before one, unless they are gone already.
func (t *target) compact(ctx context.Context, revision int64) error {
	err := t.ask(ctx, pb.KV_Compact_FullMethodName, &pb.CompactionRequest{Revision: revision}, new(pb.CompactionResponse))
	if isCompacted(err) {
		return nil
	}
	return err
}

// readLast reads the events of base.
func (j *jump) readLast(ctx context.Context) error {
	newest, err := j.from.revision(ctx)
	if err != nil {
		return err
	}
	var silent <-chan time.Time
	if newest == j.base {
		silent = time.After(eventsWait)
	}
	w := j.from.watch(ctx, j.base)
	defer w.close()
	select {
	case events := <-w.events:
		if revisionOf(events[0]) == j.base {
			j.last = slices.Clone(events[:firstRevision(events)])
		}
	case err = <-w.failed:
	case <-silent:
	}
	return err
}

// readDifferences goes through the keys of both stores.
func (j *jump) readDifferences(ctx context.Context) (err error) {
	inLast, lacked := map[string]bool{}, map[string]bool{} // lacked: deleted at base, and missing in Grove
	for _, event := range j.last {
		key := string(event.Kv.GetKey())
		if !inLast[key] && event.GetType() == mvccpb.Event_DELETE {
			lacked[key] = true
		}
		inLast[key] = true
	}
	theirs, ours := j.from.keys(j.base), j.target.keys(j.target.revision)
	ours.next(ctx, &err)
	skipOurs := func(before *mvccpb.KeyValue) {
		for ; ours.current != nil && (before == nil || bytes.Compare(ours.current.GetKey(), before.GetKey()) < 0); ours.next(ctx, &err) {
			key := ours.current.GetKey()
			delete(lacked, string(key))
			if !inLast[string(key)] {
				j.stale = append(j.stale, key)
			}
		}
	}
	for read := int64(0); theirs.next(ctx, &err); read++ {
		kv := theirs.current
		skipOurs(kv)
		switch {
		case err != nil:
			return err
		case kv.GetModRevision() <= j.target.revision && !proto.Equal(kv, ours.current):
			return notACopy(fmt.Errorf("etcd has %s and Grove has %s", describe(kv), describe(ours.current)))
		case kv.GetModRevision() > j.target.revision && !inLast[string(kv.GetKey())]:
			j.events = append(j.events, &mvccpb.Event{Kv: kv})
		}
		if bytes.Equal(ours.current.GetKey(), kv.GetKey()) {
			delete(lacked, string(kv.GetKey()))
			ours.next(ctx, &err)
		}
		j.progress.count("read %d of %d keys", read, theirs.total)
	}
	skipOurs(nil)
	j.provide(lacked)
	return err
}

// provide lets Grove have the keys that base deletes, with empty values in the compacted revisions before it.
func (j *jump) provide(lacked map[string]bool) {
	placed := 0
	j.last = slices.DeleteFunc(j.last, func(event *mvccpb.Event) bool {
		key := event.Kv.GetKey()
		if !lacked[string(key)] || event.GetType() != mvccpb.Event_DELETE {
			return false
		}
		delete(lacked, string(key))
		revision := max(j.base-1-int64(placed/batchEvents), j.target.revision+1)
		if revision == j.base { // Grove lacks only this revision, so the key never reached it
			return true
		}
		placed++
		j.events = append(j.events, &mvccpb.Event{Kv: &mvccpb.KeyValue{Key: key, CreateRevision: revision, ModRevision: revision, Version: 1}})
		return false
	})
}

// plan returns the events of the jump in order. The stale keys go in portions, with the first revisions.
func (j *jump) plan() []*mvccpb.Event {
	events := make([]*mvccpb.Event, 0, len(j.stale)+len(j.events)+len(j.last)+1)
	first := j.target.revision + 1
	for i, key := range j.stale {
		revision := min(first+int64(i/batchEvents), max(j.base-1, first))
		events = append(events, &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: key, ModRevision: revision}})
	}
	events = append(append(events, j.events...), j.last...)
	slices.SortStableFunc(events, func(a, b *mvccpb.Event) int { return cmp.Compare(revisionOf(a), revisionOf(b)) })
	if len(events) == 0 || revisionOf(events[len(events)-1]) < j.base {
		events = append(events, &mvccpb.Event{Kv: &mvccpb.KeyValue{ModRevision: j.base}})
	}
	return events
}
