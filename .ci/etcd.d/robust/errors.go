package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/tests/v3/robustness/model"
)

// The model takes every error for a lost answer. So it would accept a server that forgets its history or its leases, or that
// calls an acknowledged revision a future one. This file asks for the cause of each error.

// passing has parts of the errors that a fault or the end of the run explains.
var passing = []string{
	"context deadline exceeded", "context canceled", "code = Unavailable", "code = DeadlineExceeded",
	rpctypes.ErrNoLeader.Error(), rpctypes.ErrTimeout.Error(), rpctypes.ErrStopped.Error(),
}

// causes holds the requests that can explain the errors of others.
type causes struct {
	compactions, revocations []porcupine.Operation // answered or not, but not refused
}

// checkErrors returns the first error of etcd's clients that has no cause, or nil.
func checkErrors(h *history) (unexplained error) {
	var c causes
	for op := range h.etcdOperations() {
		switch request := op.Input.(model.EtcdRequest); {
		case request.Type == model.Compact && op.Output.(model.MaybeEtcdResponse).ClientError == "":
			c.compactions = append(c.compactions, op)
		case request.Type == model.LeaseRevoke:
			c.revocations = append(c.revocations, op)
		}
	}
	for op := range h.etcdOperations() {
		if !c.explains(op) {
			return fmt.Errorf("nothing explains %s at %.3f s", describe(&op), float64(op.Return)/1e9)
		}
	}
	for _, r := range h.etcd {
		for _, watch := range r.Watch {
			unexplained = cmp.Or(unexplained, c.checkWatch(watch))
		}
	}
	return unexplained
}

// explains reports whether an operation has no error, or one with a cause.
func (c *causes) explains(op porcupine.Operation) bool {
	request, text := op.Input.(model.EtcdRequest), op.Output.(model.MaybeEtcdResponse).Error
	switch {
	case text == "":
		return true
	case text == rpctypes.ErrEmptyKey.Error(): // the traffic of Kubernetes asks for that while it knows no key
		return request.Type == model.Range && request.Range.Start == ""
	case strings.Contains(text, rpctypes.ErrCompacted.Error()):
		return request.Type == model.Range && request.Range.Revision > 0 && c.compacted(request.Range.Revision, op.Return)
	case text == rpctypes.ErrLeaseNotFound.Error() && request.Type == model.LeaseRevoke:
		return c.revoked(request.LeaseRevoke.LeaseID, op.Return) // by itself, if the client has sent it again
	case text == rpctypes.ErrLeaseNotFound.Error() && request.Type == model.Txn:
		return c.revoked(request.Txn.OperationsOnSuccess[0].Put.LeaseID, op.Return)
	}
	return slices.ContainsFunc(passing, func(part string) bool { return strings.Contains(text, part) })
}

// checkWatch returns an error if a watch has ended for a compaction that no client has asked for.
func (c *causes) checkWatch(watch model.WatchOperation) error {
	next := watch.Request.Revision
	for _, response := range watch.Responses {
		if n := len(response.Events); n > 0 {
			next = response.Events[n-1].Revision + 1
		} else if response.IsProgressNotify {
			next = response.Revision + 1
		}
		if next > 0 && response.Error == rpctypes.ErrCompacted.Error() && !c.compacted(next, response.Time.Nanoseconds()) {
			return fmt.Errorf("a watch has lost revision %d at %.3f s, which no client had compacted", next, response.Time.Seconds())
		}
	}
	return nil
}

// compacted reports whether a revision may be gone at a time.
func (c *causes) compacted(revision, at int64) bool {
	return slices.ContainsFunc(c.compactions, func(op porcupine.Operation) bool {
		return op.Call < at && op.Input.(model.EtcdRequest).Compact.Revision > revision
	})
}

// revoked reports whether a lease may be gone at a time. The leases of the traffic outlast the run.
func (c *causes) revoked(lease, at int64) bool {
	return slices.ContainsFunc(c.revocations, func(op porcupine.Operation) bool {
		return op.Call < at && op.Input.(model.EtcdRequest).LeaseRevoke.LeaseID == lease
	})
}
