package main

import (
	"context"
	"errors"
	"os"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// shrinker has the shortest steps so far that show a difference. Each attempt runs on new servers.
type shrinker struct {
	options
	steps []step
	found *difference
}

// shrink returns fewer and smaller steps that end with the same kind of difference, as far as it gets in its time.
func shrink(ctx context.Context, o options, steps []step, d *difference) ([]step, *difference) {
	ctx, cancel := context.WithTimeout(ctx, o.shrink)
	defer cancel()
	o.more = 0
	s := &shrinker{o, steps, d}
	if s.members = 1; o.members > 1 && !s.try(ctx, steps) {
		s.members = o.members
	}
	for n := 1; n < len(s.steps) && !s.try(ctx, s.steps[len(s.steps)-n:]); {
		n *= 4
	}
	s.try(ctx, s.effective())
	for size := len(s.steps) / 2; size > 0; size /= 2 {
		for end := len(s.steps) - 1; end > 0; end = min(end-size, len(s.steps)-1) {
			s.try(ctx, slices.Delete(slices.Clone(s.steps), max(0, end-size), end))
		}
	}
	for i := len(s.steps) - 1; i >= 0; i = min(i, len(s.steps)) - 1 {
		for n := 0; i < len(s.steps) && ctx.Err() == nil; {
			fewer := slices.Clone(s.steps)
			if fewer[i].request = withoutPart(fewer[i].request, n); fewer[i].request == nil {
				break
			}
			if !s.try(ctx, fewer) {
				n++
			}
		}
	}
	return s.steps, s.found
}

// try keeps the steps if they show the difference.
func (s *shrinker) try(ctx context.Context, steps []step) bool {
	if ctx.Err() != nil {
		return false
	}
	r, err := play(ctx, s.options, replay(steps))
	_ = os.RemoveAll(r.dir) // the first failure has left its logs
	var d *difference
	if !errors.As(err, &d) || d.what != s.found.what || ctx.Err() != nil {
		return false
	}
	s.steps, s.found = r.taken, d
	return true
}

// effective returns the last step, and those before it that may have changed something.
func (s *shrinker) effective() (steps []step) {
	for i, step := range s.steps {
		switch step.request.(type) {
		case *pb.RangeRequest, *pb.PutRequest, *pb.DeleteRangeRequest, *pb.TxnRequest, *pb.LeaseTimeToLiveRequest, *pb.LeaseLeasesRequest:
			if i+1 < len(s.steps) && s.steps[i+1].revision == step.revision {
				continue
			}
		}
		steps = append(steps, step)
	}
	return steps
}

// withoutPart returns a copy of a request without the n-th of its compares and operations, or nil if it has no more.
func withoutPart(request proto.Message, n int) proto.Message {
	txn, ok := proto.Clone(request).(*pb.TxnRequest)
	if !ok {
		return nil
	}
	visit(txn.ProtoReflect(), func(m protoreflect.Message) {
		if t, ok := m.Interface().(*pb.TxnRequest); ok {
			t.Compare, t.Success, t.Failure = without(t.Compare, &n), without(t.Success, &n), without(t.Failure, &n)
		}
	})
	if n >= 0 {
		return nil
	}
	return txn
}

// without deletes the n-th element if the list has it, and takes the list's length from n.
func without[T any](list []T, n *int) []T {
	i := *n
	if *n -= len(list); i >= 0 && i < len(list) {
		return slices.Delete(list, i, i+1)
	}
	return list
}
