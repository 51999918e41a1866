package mirror

import (
	"iter"
	"sort"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/grove-coordination/grove/sdk"
)

// View reads a mirror; see Mirror.Read.
type View struct{ m *Mirror }

// Revision returns the newest revision.
func (v View) Revision() int64 { return v.m.revision }

// Floor returns the oldest revision that a client may read.
func (v View) Floor() int64 { return v.m.floor }

// Zxid returns the zxid up to which the mirror has every change.
func (v View) Zxid() int64 { return v.m.zxid }

// Usage is what a mirror holds.
type Usage struct {
	Keys, Bytes int64 // at the newest revision
	History     int64 // bytes
	Watchers    int64
}

// Usage returns what the mirror holds.
func (v View) Usage() Usage {
	return Usage{Keys: v.m.count, Bytes: v.m.size, History: v.m.history, Watchers: v.m.watchers.count}
}

// Get returns the value of a key at a revision, or nil. The revision must be pinned, or not below the floor.
func (v View) Get(key string, revision int64) *Value {
	newest, _ := v.m.keys.Get(&Value{Key: key})
	return newest.at(revision)
}

// Values works like Get for all keys of a span, in ascending order.
func (v View) Values(span sdk.KeySpan, revision int64) iter.Seq[*Value] {
	return func(yield func(*Value) bool) {
		v.m.keys.Ascend(&Value{Key: span.Start}, func(newest *Value) bool {
			if !span.Has(newest.Key) {
				return false
			}
			value := newest.at(revision)
			return value == nil || yield(value)
		})
	}
}

// Pin keeps a revision and all later ones readable, until the pin is released. 0 means the newest revision.
func (v View) Pin(revision int64) Pin {
	if revision == 0 || revision > v.m.revision {
		revision = v.m.revision
	}
	v.m.pins.add(revision, 1)
	return Pin{v.m, revision}
}

// Pin is a revision that the mirror keeps for a request.
type Pin struct {
	m        *Mirror
	revision int64
}

// Release must be called once.
func (p Pin) Release() { p.m.pins.add(p.revision, -1) }

// RevisionAt returns the revision that the keys had after the transaction with a zxid, which came after the pin was made.
func (v View) RevisionAt(zxid int64, pin Pin) int64 {
	log := v.m.log
	if after := sort.Search(len(log), func(i int) bool { return log[i].Zxid > zxid }); after > 0 {
		return max(pin.revision, log[after-1].Number)
	}
	return pin.revision
}

// Message returns the value as etcd's clients get it, or nil for nil. It shares the data.
func (v *Value) Message() *mvccpb.KeyValue {
	if v == nil {
		return nil
	}
	return &mvccpb.KeyValue{
		Key: []byte(v.Key), Value: v.Data, CreateRevision: v.Created, ModRevision: v.Modified, Version: v.Writes, Lease: v.Lease,
	}
}
