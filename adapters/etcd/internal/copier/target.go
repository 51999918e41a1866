package copier

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/grove-coordination/grove/adapters/etcd/internal/copytarget"
	"github.com/grove-coordination/grove/adapters/etcd/internal/kv"
	"github.com/grove-coordination/grove/adapters/etcd/internal/store"
)

// A request to Grove has so much at most, unless a single revision has more.
const (
	batchEvents = 1000
	batchBytes  = 1 << 20
)

var errSameCluster = errors.New("both addresses lead to the same cluster")

// target writes etcd's revisions to Grove. A note in Grove says how far they reach. So another run can tell that no
// client has written, also when etcd no longer has the revision to compare. Grove itself moves the note on with each batch.
type target struct {
	side
	leases   *leases
	progress *progress

	revision int64          // of Grove
	lastPut  int64          // the newest revision with a put that this run has written
	note     store.CopyNote // the stored note, if it names this etcd
	warned   bool           // of a large value
}

// open tells Grove that a copy of a cluster begins, and reads its revision and its note. A Grove that goes back to
// revision 1 for the copy is unavailable for a moment.
func (t *target) open(ctx context.Context, cluster uint64) (err error) {
	for began := time.Now(); ; {
		var header *pb.ResponseHeader
		if header, err = t.header(ctx); err != nil {
			return err
		}
		if header.GetClusterId() == cluster {
			return errSameCluster
		}
		t.revision = header.GetRevision()
		if err = t.receive(ctx, nil); !retry(ctx, err, began) {
			break
		}
	}
	if err != nil {
		return err
	}
	t.note, err = t.exchange(ctx, copytarget.NoteRequest{})
	if t.note.Cluster != cluster || t.revision == 1 {
		t.note = store.CopyNote{Cluster: cluster}
	}
	return err
}

// isCopy reports whether the note shows that all of Grove's keys come from this etcd.
func (t *target) isCopy() bool { return t.revision == 1 || t.revision == t.note.UpTo }

func (t *target) exchange(ctx context.Context, request copytarget.NoteRequest) (note store.CopyNote, err error) {
	text, _ := json.Marshal(request) // numbers cannot fail
	answer := new(wrapperspb.BytesValue)
	if err := t.ask(ctx, copytarget.NoteMethod, wrapperspb.Bytes(text), answer); err != nil {
		return note, err
	}
	return note, json.Unmarshal(answer.GetValue(), &note)
}

// record notes that Grove's revisions are from the copy, and whether etcd is fenced. It fails after another client's write.
func (t *target) record(ctx context.Context, fenced bool) error {
	t.note.UpTo, t.note.Fenced = t.revision, fenced
	_, err := t.exchange(ctx, copytarget.NoteRequest{Revision: t.revision, Note: t.note})
	return err
}

func (t *target) foreignWrite() error { return sideError{t.name, status.Convert(kv.ErrOtherRevision)} }

// apply writes events in batches of whole revisions, and calls done after each.
func (t *target) apply(ctx context.Context, events []*mvccpb.Event, done func(written int)) error {
	for written := 0; written < len(events); {
		batch := nextBatch(events[written:])
		if err := t.leases.need(ctx, batch); err != nil {
			return err
		}
		if err := t.write(ctx, batch); err != nil {
			return explainSize(err, batch)
		}
		for _, event := range batch {
			if event.GetType() == mvccpb.Event_PUT {
				t.lastPut = revisionOf(event)
			}
			t.warnOfSize(event.GetKv())
		}
		written += len(batch)
		done(written)
	}
	return nil
}

// nextBatch returns the first revisions of some events.
func nextBatch(events []*mvccpb.Event) []*mvccpb.Event {
	n, size := 0, 0
	for n < len(events) {
		next := events[n:][:firstRevision(events[n:])]
		size += sizeOf(next)
		if n > 0 && (n+len(next) > batchEvents || size > batchBytes) {
			break
		}
		n += len(next)
	}
	return events[:n]
}

func sizeOf(events []*mvccpb.Event) (size int) {
	for _, event := range events {
		size += len(event.GetKv().GetKey()) + len(event.GetKv().GetValue())
	}
	return size
}

// write writes one batch. If Grove is unavailable for a moment, it sends again what has not arrived.
func (t *target) write(ctx context.Context, batch []*mvccpb.Event) (err error) {
	for began, repeated := time.Now(), false; len(batch) > 0; repeated = true {
		if isLarge(batch) && revisionOf(batch[0]) == t.revision+1 {
			err = t.replayLarge(ctx, batch)
		} else {
			err = t.receive(ctx, batch)
		}
		overtaken := repeated && codeOf(err) == codes.FailedPrecondition && time.Since(began) < retryTime // by the attempt before
		if err == nil || !overtaken && !retry(ctx, err, began) {
			return err
		}
		rest, failure := t.missing(ctx, batch)
		if failure != nil || overtaken && len(rest) == len(batch) {
			return cmp.Or(failure, err)
		}
		batch = rest
	}
	return nil
}

// missing returns the events of a batch that Grove lacks. Each revision was written on the condition of the one before, so
// it checks only that the newest is the copy's.
func (t *target) missing(ctx context.Context, batch []*mvccpb.Event) ([]*mvccpb.Event, error) {
	reached, err := t.side.revision(ctx)
	if err != nil || reached == t.revision {
		return batch, err
	}
	arrived := slices.IndexFunc(batch, func(e *mvccpb.Event) bool { return revisionOf(e) > reached })
	if arrived < 0 {
		arrived = len(batch)
	}
	if arrived == 0 || revisionOf(batch[arrived-1]) != reached {
		return nil, t.foreignWrite()
	}
	if last := batch[arrived-1]; len(last.Kv.GetKey()) > 0 {
		found := new(pb.RangeResponse)
		if err := t.ask(ctx, pb.KV_Range_FullMethodName, &pb.RangeRequest{Key: last.Kv.GetKey()}, found); err != nil {
			return nil, err
		}
		has, put := len(found.GetKvs()) > 0, last.GetType() == mvccpb.Event_PUT
		if has != put || put && !proto.Equal(found.Kvs[0], last.Kv) {
			return nil, t.foreignWrite()
		}
	}
	t.revision = reached
	if err := t.record(ctx, false); err != nil && codeOf(err) != codes.FailedPrecondition { // more may have arrived since
		return nil, err
	}
	return batch[arrived:], nil
}

func (t *target) receive(ctx context.Context, events []*mvccpb.Event) error {
	reached := new(pb.ResponseHeader)
	err := t.call(ctx, kv.ReceiveMethod, &pb.WatchResponse{Header: &pb.ResponseHeader{Revision: t.revision}, Events: events}, reached)
	if codeOf(err) == codes.Unimplemented {
		return errors.New("the target is not Grove's port for etcd's clients")
	}
	if err == nil {
		t.revision = reached.GetRevision()
	}
	return err
}
