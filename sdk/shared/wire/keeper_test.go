package wire_test

import (
	"encoding/hex"
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

func TestKeepersRequests(t *testing.T) {
	const path, end = "00000002 2f61 ", " ffffffff 01 ffffffff"
	for _, c := range []struct {
		opcode sdk.OpKind
		body   string
		want   sdk.Op
	}{
		{500, path + "01 02", sdk.Op{Kind: 500, Path: "/a", Watch: true, Filter: sdk.EphemeralChildren}},
		{503, path + "ffffffff", sdk.Op{Kind: 503, Path: "/a", Limit: math.MaxInt32}},
		{504, path + "00000003" + strings.Repeat("00", 67) + "09", sdk.Op{Kind: 504, Path: "/a", Version: 3, Stat: &sdk.Stat{Pzxid: 9}}},
		{506, path + "00 01 00 01", sdk.Op{Kind: 506, Path: "/a", Filter: sdk.PersistentChildren, WithData: true}},
		{14, "000001f9 00 ffffffff" + path + "00000007" + end, sdk.Op{Kind: 14, Ops: []sdk.Op{{Kind: 505, Path: "/a", Version: 7}}}},
		{22, "00000003 00 ffffffff" + path + "01" + end, sdk.Op{Kind: sdk.OpKeeperMultiRead, Ops: []sdk.Op{{Kind: 3, Path: "/a", Watch: true}}}},
	} {
		body, _ := hex.DecodeString(strings.ReplaceAll(c.body, " ", ""))
		var got sdk.Op
		if err := wire.DecodeKeeperRequest(c.opcode, body, &got); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("opcode %d: %+v, %v", c.opcode, got, err)
		}
		if wire.DecodeKeeperRequest(c.opcode, body[:len(body)-1], &got) == nil {
			t.Errorf("opcode %d is accepted without its last byte", c.opcode)
		}
		if wire.DecodeRequest(c.opcode, body, &got) == nil {
			t.Errorf("opcode %d is accepted from a client of ZooKeeper", c.opcode)
		}
	}
	if err := wire.DecodeKeeperRequest(sdk.OpKeeperMultiRead, nil, new(sdk.Op)); !errors.Is(err, sdk.CodeUnimplemented) {
		t.Errorf("the number that only Grove gives to Keeper's multiRead: %v", err)
	}
}

func TestKeepersMultiReadHasErrorsWithoutABody(t *testing.T) {
	reply := sdk.Message{Kind: sdk.OpKeeperMultiRead, Result: sdk.Result{Multi: []sdk.OpResult{
		{Kind: sdk.OpGetData, Code: sdk.CodeNoNode},
		{Kind: sdk.OpListWithData, Children: []string{"b"}, Details: &sdk.ChildDetails{Data: [][]byte{{7}}}},
	}}}
	want := "00000004 00 ffffff9b" + "000001fa 00 00000000 00000001 00000001 62" + strings.Repeat("00", 68) +
		"00000000 00000001 00000001 07" + "ffffffff 01 ffffffff"
	if got := hex.EncodeToString(wire.AppendReply(nil, 1, &reply)[20:]); got != strings.ReplaceAll(want, " ", "") {
		t.Errorf("the reply is %s", got)
	}
}
