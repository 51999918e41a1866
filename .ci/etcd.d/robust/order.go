package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
)

// etcd's tests read the order of the writes, and the fate of those without an answer, from etcd's log. Here both come from
// the witness. Each put writes a unique value, which names its request. For a revision that only deletes, the model tries the
// deletes and revocations that may have made it. The model then derives all values and events from these requests, and not
// from the witness.

// write is a request that may change keys.
type write struct {
	op        *porcupine.Operation
	request   model.EtcdRequest
	response  model.MaybeEtcdResponse // as the client got it
	zookeeper bool
	revision  int64 // that it has made, or 0
}

func (w *write) answered() bool { return w.response.Error == "" }

// changes reports whether the answer says that a transaction has changed a key.
func (w *write) changes() bool {
	if w.response.Txn == nil {
		return w.response.Persisted
	}
	ops := w.request.Txn.OperationsOnSuccess
	if w.response.Txn.Failure {
		ops = w.request.Txn.OperationsOnFailure
	}
	return slices.ContainsFunc(ops, isPut) ||
		slices.ContainsFunc(w.response.Txn.Results, func(r model.EtcdOperationResult) bool { return r.Deleted > 0 })
}

func isPut(op model.EtcdOperation) bool { return op.Type == model.PutOperation }

// order is the writes of a history in the order of their revisions.
type order struct {
	requests []model.EtcdRequest
	state    model.EtcdState // after them

	writes  []*write
	puts    map[model.PutOptions]*write // without the lease
	deletes []*write                    // without a put, by the time of the call
}

// findOrder returns the order of a history. It gives their revisions to the writes that have none, and removes those that
// have neither an answer nor a revision. The error says where the requests and the revisions do not fit.
func findOrder(h *history) (*order, error) {
	o := newOrder(h)
	var mismatch error
	for i, r := range h.log {
		mismatch = cmp.Or(mismatch, o.add(int64(i+2), r))
	}
	for _, w := range o.writes {
		if w.revision == 0 && w.changes() {
			mismatch = cmp.Or(mismatch, fmt.Errorf("no revision has the acknowledged write %s", describe(w.op)))
		}
	}
	unknown := func(op porcupine.Operation) bool { return op.Output.(model.MaybeEtcdResponse).Error != "" }
	for i := range h.etcd {
		h.etcd[i].KeyValue = slices.DeleteFunc(h.etcd[i].KeyValue, unknown)
	}
	h.zookeeper.KeyValue = slices.DeleteFunc(h.zookeeper.KeyValue, unknown)
	return o, mismatch
}

func newOrder(h *history) *order {
	o := &order{puts: map[model.PutOptions]*write{}}
	all := slices.Clone(h.zookeeper.KeyValue)
	for _, r := range h.etcd {
		all = append(all, r.KeyValue...)
	}
	o.state = model.DeterministicModel(model.ModelKeys(all)).Init().(model.EtcdState)
	for _, r := range h.etcd {
		o.collect(r.KeyValue, false)
	}
	o.collect(h.zookeeper.KeyValue, true)
	slices.SortFunc(o.deletes, func(a, b *write) int { return cmp.Compare(a.op.Call, b.op.Call) })
	return o
}

// collect notes the writes of one client. The leases come first in the order, because no revision depends on when they
// began.
func (o *order) collect(ops []porcupine.Operation, zookeeper bool) {
	for i := range ops {
		w := &write{op: &ops[i], request: ops[i].Input.(model.EtcdRequest), response: ops[i].Output.(model.MaybeEtcdResponse), zookeeper: zookeeper}
		switch r := w.request; {
		case r.Type == model.LeaseGrant && w.answered():
			o.step(r)
		case r.Type == model.Txn && slices.ContainsFunc(r.Txn.AllOperations(), isPut):
			for _, op := range r.Txn.AllOperations() {
				if isPut(op) {
					o.puts[model.PutOptions{Key: op.Put.Key, Value: op.Put.Value}] = w
				}
			}
			o.writes = append(o.writes, w)
		case r.Type == model.LeaseRevoke, r.Type == model.Txn && !r.IsRead():
			o.writes, o.deletes = append(o.writes, w), append(o.deletes, w)
		}
	}
}

func (o *order) step(r model.EtcdRequest) {
	o.requests = append(o.requests, r)
	o.state, _ = o.state.Step(r)
}

// add appends the request of the next revision.
func (o *order) add(number int64, r revision) error {
	w := o.authorOf(number, r)
	switch {
	case w == nil:
		return fmt.Errorf("no request has made revision %d: %v", number, r.events)
	case w.revision != 0:
		return fmt.Errorf("%s was applied twice, at the revisions %d and %d", describe(w.op), w.revision, number)
	}
	if w.revision = number; w.zookeeper {
		o.keepLeases(w.request)
	}
	o.step(w.request)
	if !w.answered() {
		w.op.Return = max(w.op.Call+1, r.seen.Nanoseconds())
	}
	if !w.answered() || w.zookeeper {
		w.op.Output = model.MaybeEtcdResponse{Persisted: true, PersistedRevision: number}
		w.op.Metadata = w.op.Output
	} else if w.response.Revision != number {
		return fmt.Errorf("revision %d has the events of %s", number, describe(w.op))
	}
	if o.state.Revision != number {
		return errors.New("the model changes no key for " + describe(w.op))
	}
	return nil
}

// keepLeases gives each put the lease that its key has, because ZooKeeper's setData leaves a node attached.
func (o *order) keepLeases(r model.EtcdRequest) {
	for i, op := range r.Txn.OperationsOnSuccess {
		if at, ok := slices.BinarySearch(o.state.Keys, op.Put.Key); ok && isPut(op) && o.state.KeyLeases[at] != nil {
			r.Txn.OperationsOnSuccess[i].Put.LeaseID = *o.state.KeyLeases[at]
		}
	}
}

// authorOf returns the write that has made a revision, or nil. Of several without an answer it takes the first, which can
// take the place of any later one. It takes a revocation last, because that also ends a lease.
func (o *order) authorOf(number int64, r revision) *write {
	for _, e := range r.events {
		if e.Type == model.PutOperation {
			return o.puts[model.PutOptions{Key: e.Key, Value: e.Value}]
		}
	}
	for _, may := range []func(*write) bool{
		func(w *write) bool { return w.response.Revision == number && w.changes() },
		func(w *write) bool { return w.response.Revision == number && w.request.Type == model.LeaseRevoke },
		func(w *write) bool { return !w.answered() && w.request.Type == model.Txn },
		func(w *write) bool { return !w.answered() },
	} {
		for _, w := range o.deletes {
			if w.revision == 0 && w.op.Call < r.seen.Nanoseconds() && may(w) && o.deletesJust(w.request, r.events) {
				return w
			}
		}
	}
	return nil
}

// deletesJust reports whether a request would now delete the keys of the events, and no others.
func (o *order) deletesJust(r model.EtcdRequest, events []model.WatchEvent) bool {
	after, _ := o.state.Step(r)
	var deleted []string
	for i, key := range o.state.Keys {
		if o.state.KeyValues[i] != nil && after.KeyValues[i] == nil {
			deleted = append(deleted, key)
		}
	}
	return slices.EqualFunc(deleted, events, func(key string, e model.WatchEvent) bool { return key == e.Key })
}

func describe(op *porcupine.Operation) string {
	return model.NonDeterministicModel(nil).DescribeOperation(op.Input, op.Output)
}
