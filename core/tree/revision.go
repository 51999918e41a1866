package tree

import "encoding/binary"

// revision is what writes have changed in the stat of a node since its creation. It is stored in the node's record, where
// it takes no space if it is zero, and otherwise a few bytes. Differences wrap around, so every value can be stored.
type revision struct {
	zxids, millis     int64 // mzxid - czxid, mtime - ctime
	version, aversion int32
}

// maxRevision is the largest length of an encoded revision.
const maxRevision = 2*binary.MaxVarintLen64 + 2*binary.MaxVarintLen32

// written is the revision after a transaction has given the node data with that version.
func (r revision) written(n *node, at Stamp, version int32) revision {
	return revision{at.Zxid - n.czxid, at.Time - n.ctime, version, r.aversion}
}

// stamp is the transaction that gave the node its data.
func (r revision) stamp(n *node) Stamp { return Stamp{n.czxid + r.zxids, n.ctime + r.millis} }

// append encodes the revision as four uvarints, or as nothing if it is zero.
func (r revision) append(dst []byte) []byte {
	if r == (revision{}) {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(r.zxids))
	dst = binary.AppendUvarint(dst, uint64(r.millis))
	dst = binary.AppendUvarint(dst, uint64(uint32(r.version)))
	return binary.AppendUvarint(dst, uint64(uint32(r.aversion)))
}

// parseRevision decodes what append has written.
func parseRevision(b []byte) revision {
	if len(b) == 0 {
		return revision{}
	}
	zxids, i := uvarintAt(b, 0)
	millis, i := uvarintAt(b, i)
	version, i := uvarintAt(b, i)
	aversion, _ := uvarintAt(b, i)
	return revision{int64(zxids), int64(millis), int32(version), int32(aversion)}
}

// revision is that of a node.
func (t *nodeTable) revision(n *node) revision {
	_, encoded, _ := t.records.at(n.record)
	return parseRevision(encoded)
}
