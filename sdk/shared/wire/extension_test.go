package wire

import (
	"reflect"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestExtensionsCrossTheWire(t *testing.T) {
	stat, acl := sdk.Stat{Czxid: 1, Pzxid: 2}, sdk.OpenACL()
	lease := sdk.Result{Stat: stat, Children: []string{"/a"}, Attributes: &sdk.Attributes{TTL: 1000, Lease: 7}}
	put := sdk.Op{Kind: sdk.OpPut, Path: "/a", Data: []byte("d"), ACL: acl, Mode: sdk.ModePersistentSequential, Parents: sdk.ModeContainer, Lease: 7}
	for _, c := range []struct {
		op     sdk.Op
		result sdk.Result
	}{
		{sdk.Op{Kind: sdk.OpGetNode, Path: "/a"}, sdk.Result{Data: []byte{}, ACL: acl, Stat: stat, Attributes: &sdk.Attributes{Sequence: 1 << 33, Container: true}}},
		{put, sdk.Result{Path: "/a", Stat: stat}},
		{sdk.Op{Kind: sdk.OpDeleteTree, Path: "/a"}, sdk.Result{}},
		{sdk.Op{Kind: sdk.OpListChildren, Path: "/a", After: "b", Limit: 2, Watch: true}, sdk.Result{Stat: stat, Count: 3, Multi: []sdk.OpResult{
			{Kind: sdk.OpGetData, Path: "/a/c", Stat: stat, Data: []byte("d")}, {Kind: sdk.OpGetData, Path: "/a/d", Code: sdk.CodeNoAuth},
		}}},
		{sdk.Op{Kind: sdk.OpGrantLease, Lease: 7, TTL: 1000, ACL: acl}, lease},
		{sdk.Op{Kind: sdk.OpRenewLease, Lease: 7}, lease},
		{sdk.Op{Kind: sdk.OpRevokeLease, Lease: 7}, sdk.Result{}},
		{sdk.Op{Kind: sdk.OpGetLease, Lease: 7}, lease},
		{sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{
			{Kind: sdk.OpCheckZxid, Path: "/a", Zxid: 1 << 50}, {Kind: sdk.OpCheckAbsent, Path: "/b"}, {Kind: sdk.OpCheckBelow, Path: "/a", Zxid: 3},
			{Kind: sdk.OpRaiseSequence, Path: "/a", Sequence: 9}, {Kind: sdk.OpDeleteTree, Path: "/c"}, put,
		}}, sdk.Result{Multi: []sdk.OpResult{{Kind: sdk.OpCheckZxid}, {Kind: sdk.OpDeleteTree}, {Kind: sdk.OpPut, Path: "/a", Stat: stat}}}},
	} {
		const lengthAndHeader, lengthAndReplyHeader = 12, 20
		var op sdk.Op
		frame, err := AppendRequest(nil, 1, &c.op)
		if err != nil || DecodeRequest(c.op.Kind, frame[lengthAndHeader:], &op) != nil || !reflect.DeepEqual(op, c.op) {
			t.Errorf("%v: the server gets %+v, %v", c.op.Kind, op, err)
		}
		var m sdk.Message
		frame = AppendReply(nil, 1, &sdk.Message{Kind: c.op.Kind, Result: c.result})
		if err := DecodeReply(ReplyHeader{}, c.op.Kind, frame[lengthAndReplyHeader:], &m); err != nil || !reflect.DeepEqual(m.Result, c.result) {
			t.Errorf("%v: the client gets %+v, %v", c.op.Kind, m.Result, err)
		}
	}
}
