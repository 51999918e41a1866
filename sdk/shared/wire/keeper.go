package wire

import (
	"math"

	"github.com/grove-coordination/grove/sdk"
)

// The paths that ClickHouse reads to learn which of Keeper's operations a server has.
const (
	KeeperFlagsPath   = "/keeper/feature_flags"
	KeeperVersionPath = "/keeper/api_version" // for releases before the flags
)

// AsksForKeeper reports whether a request asks which of Keeper's operations the server has.
func AsksForKeeper(op *sdk.Op) bool {
	return op.Kind == sdk.OpGetData && !op.Watch && (op.Path == KeeperFlagsPath || op.Path == KeeperVersionPath)
}

// DecodeKeeperRequest is [DecodeRequest] for a client that takes the server for ClickHouse Keeper. It also reads Keeper's
// operations, and returns a multiRead as an [sdk.OpKeeperMultiRead]. The other functions of the package need no second form,
// because the kind of an operation or a message tells them which one it has.
//
// Keeper accepts a check outside a multi. DecodeKeeperRequest returns it as an [sdk.OpCheckStat] that any Stat passes.
func DecodeKeeperRequest(kind sdk.OpKind, body []byte, op *sdk.Op) error {
	switch kind {
	case sdk.OpMultiRead:
		kind = sdk.OpKeeperMultiRead
	case sdk.OpCheck:
		d := decoder{rest: body}
		*op = sdk.Op{Kind: kind}
		d.fields(op)
		op.Kind, op.Stat = sdk.OpCheckStat, &sdk.Stat{
			Czxid: -1, Mzxid: -1, Pzxid: -1, Ctime: -1, Mtime: -1, Version: -1, Cversion: -1, Aversion: -1,
			EphemeralOwner: -1, DataLength: -1, NumChildren: -1,
		}
		return d.requestErr(kind)
	case sdk.OpKeeperMultiRead: // no client sends this number
		return DecodeRequest(kind, body, op)
	}
	d := decoder{rest: body, keeper: true}
	return d.request(kind, op)
}

// opcode returns the number of a kind of request on the wire.
func opcode(kind sdk.OpKind) sdk.OpKind {
	if kind == sdk.OpKeeperMultiRead {
		return sdk.OpMultiRead
	}
	return kind
}

// limit reads an unsigned limit. No tree has more nodes than the largest signed one.
func (d *decoder) limit() int32 { return int32(min(uint32(d.int()), math.MaxInt32)) }

func (d *decoder) byte() byte {
	if b := d.take(1); b != nil {
		return b[0]
	}
	return 0
}

func appendDetails(dst []byte, details *sdk.ChildDetails) []byte {
	if details == nil {
		details = new(sdk.ChildDetails)
	}
	dst = appendInt(dst, int32(len(details.Stats)))
	for i := range details.Stats {
		dst = appendStat(dst, &details.Stats[i])
	}
	dst = appendInt(dst, int32(len(details.Data)))
	for _, data := range details.Data {
		dst = appendBuffer(dst, data)
	}
	return dst
}

func (d *decoder) details() *sdk.ChildDetails {
	const statSize = 68
	details := new(sdk.ChildDetails)
	for i := range d.count(statSize) {
		details.Stats = append(details.Stats, sdk.Stat{})
		d.stat(&details.Stats[i])
	}
	for range d.count(4) {
		details.Data = append(details.Data, d.buffer())
	}
	return details
}
