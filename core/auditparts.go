package core

import (
	"encoding/binary"
	"iter"

	"github.com/grove-coordination/grove/core/internal/varint"
	"github.com/grove-coordination/grove/sdk"
)

// auditedTogether is about the memory of the nodes that one Audited lists.
const auditedTogether = 512 << 10

// nodeFate says in which list of an Audited a node belongs.
type nodeFate byte

const (
	nodeEnded nodeFate = iota
	nodeDeleted
	nodeCleared
	keyDeleted
	keyPut
)

// packedNodes holds the nodes of a transaction that do not fit the lists of its Audited. Each has its fate, its lease, the
// length of the prefix that it shares with the path before, and the rest of its path.
type packedNodes struct {
	listed int // about the bytes of the nodes in the lists
	bytes  []byte
	last   string
}

// add notes a node. It may keep the path.
func (a *Audited) add(fate nodeFate, path string, lease int64) {
	p := &a.packed
	if p.listed >= auditedTogether {
		p.add(fate, path, lease)
		return
	}
	const opBytes = 512
	p.listed += opBytes + len(path)
	switch fate {
	case nodeEnded:
		a.Ended = append(a.Ended, path)
	case nodeDeleted:
		a.Deleted = append(a.Deleted, path)
	case nodeCleared:
		a.Cleared = append(a.Cleared, path)
	default:
		op := sdk.Op{Kind: sdk.OpDelete, Path: path}
		if fate == keyPut {
			op.Kind, op.Lease = sdk.OpPut, lease
		}
		a.Op.Ops, a.Reply.Result.Multi = append(a.Op.Ops, op), append(a.Reply.Result.Multi, sdk.OpResult{})
	}
}

func (p *packedNodes) add(fate nodeFate, path string, lease int64) {
	shared := 0
	for shared < min(len(path), len(p.last)) && path[shared] == p.last[shared] {
		shared++
	}
	for _, n := range [...]int64{int64(fate), lease, int64(shared), int64(len(path) - shared)} {
		p.bytes = binary.AppendUvarint(p.bytes, uint64(n))
	}
	p.bytes, p.last = append(p.bytes, path[shared:]...), path
}

// PackedBytes returns the memory of the nodes that only Parts lists.
func (a *Audited) PackedBytes() int { return len(a.packed.bytes) }

// Parts yields the Audited itself. For a transaction with very many nodes it then yields copies, which list the further
// ones. See Config.AuditReadsParts.
func (a *Audited) Parts() iter.Seq[*Audited] {
	return func(yield func(*Audited) bool) {
		r, path, part := varint.NewReader(a.packed.bytes), "", *a
		for part.packed = (packedNodes{}); yield(new(part)) && len(r.Rest()) > 0; part.packed = (packedNodes{}) {
			part.Ended, part.Deleted, part.Cleared, part.Op.Ops, part.Reply.Result.Multi = nil, nil, nil, nil, nil
			for len(r.Rest()) > 0 && part.packed.listed < auditedTogether {
				fate, lease, shared := r.Uvarint(), r.Uvarint(), r.Uvarint()
				path = path[:shared] + string(r.Bytes())
				part.add(nodeFate(fate), path, int64(lease))
			}
		}
	}
}

// unpacking returns an auditor that reports each part, unless the given one reads the parts itself.
func (audit auditor) unpacking(readsParts bool) auditor {
	if audit == nil || readsParts {
		return audit
	}
	return func(a *Audited) {
		for part := range a.Parts() {
			audit(part)
		}
	}
}
