package core

import (
	"errors"
	"reflect"
	"testing"

	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
	jute "github.com/grove-coordination/grove/sdk/wire"
)

// requestKinds returns the kinds that have a row in the table of operations, and that a client can send.
func requestKinds() (kinds []sdk.OpKind) {
	for kind := sdk.OpCloseSession; kind < 1<<16; kind++ {
		if kind.Info().Name != "" && kind != sdk.OpError {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// keepFields returns a copy of full with only the fields that a row's set has. page names the fields for which Page stands.
func keepFields[T any](t *testing.T, full T, set any, page ...string) (kept T) {
	for field, has := range reflect.ValueOf(set).Fields() {
		names := []string{field.Name}
		if field.Name == "Page" {
			names = page
		}
		for _, name := range names {
			if value := reflect.ValueOf(full).FieldByName(name); !value.IsValid() || value.IsZero() {
				t.Fatalf("this test has no sample of the field %s", name)
			} else if has.Bool() {
				reflect.ValueOf(&kept).Elem().FieldByName(name).Set(value)
			}
		}
	}
	return kept
}

// sampleRequest returns a request with all fields of a kind's row, in a multi if it cannot stand alone.
func sampleRequest(t *testing.T, kind sdk.OpKind) sdk.Op {
	part := sdk.Op{Kind: sdk.OpDelete, Path: "/part"}
	if kind.Info().Reads {
		part.Kind = sdk.OpGetData
	}
	op := keepFields(t, sdk.Op{
		Path: "/a", Data: []byte("data"), ACL: sdk.OpenACL(), Mode: sdk.ModePersistentSequential, TTL: 3000, Version: 4, Watch: true,
		Type: sdk.WatchRecursive, Scheme: "digest", Watches: &sdk.Watches{RelativeZxid: 5, Data: []string{"/w"}}, Ops: []sdk.Op{part},
		Members: &sdk.Reshape{Leaving: "n9", Version: 6}, Sequence: 7, Zxid: 8, Lease: 9, Parents: sdk.ModeContainer,
		Revisions: sdk.Revisions{Created: 10, Modified: 11, Writes: 12}, After: "b", Limit: 13,
		Filter: sdk.EphemeralChildren, WithStats: true, WithData: true, Stat: &sdk.Stat{
			Czxid: 1, Mzxid: 2, Ctime: 3, Mtime: 4, Version: 5, Cversion: 6, Aversion: 7, EphemeralOwner: 8, DataLength: 9, NumChildren: 10, Pzxid: -1,
		},
		Keys: &sdk.KeyTxn{Else: []sdk.KeyStep{{Kind: sdk.KeyPut, Span: sdk.KeySpan{Start: "k"}, Data: []byte("v")}}},
	}, kind.Info().Request, "After", "Limit")
	if op.Kind = kind; kind.InMulti() && !kind.Writes() {
		return sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{op}}
	}
	return op
}

func TestTheWireCarriesTheFieldsOfEachRow(t *testing.T) {
	for _, kind := range requestKinds() {
		sent, got := sampleRequest(t, kind), sdk.Op{}
		frame, err := jute.AppendRequest(nil, 1, &sent)
		if kind == sdk.OpKeys { // it would let a client read whatever the ACLs say
			if read := jute.DecodeRequest(kind, nil, &got); err == nil || !errors.Is(read, sdk.CodeUnimplemented) {
				t.Errorf("the wire carries a transaction on keys: %v, %v", err, read)
			}
			continue
		}
		if err == nil {
			h, body, _ := jute.DecodeRequestHeader(frame[4:])
			if err = jute.DecodeRequest(h.Kind, body, &got); kind.Info().Keeper {
				if err == nil && got.Kind == kind {
					t.Errorf("a client of ZooKeeper can send %v", kind)
				}
				err = jute.DecodeKeeperRequest(h.Kind, body, &got)
			}
		}
		if err != nil || !reflect.DeepEqual(got, sent) {
			t.Errorf("%v: sent %+v, got %+v, %v", kind, sent, got, err)
		}

		reply, read := sdk.Message{Kind: sent.Kind}, sdk.Message{}
		reply.Result = keepFields(t, sdk.Result{
			Path: "/a", Data: []byte("data"), ACL: sdk.OpenACL(), Children: []string{"b"}, Stat: sdk.Stat{Czxid: 1},
			Attributes: &sdk.Attributes{TTL: 2}, Count: 3, Multi: []sdk.OpResult{{Kind: sdk.OpGetData, Data: []byte("part")}},
			Who: []sdk.Identity{sdk.Anyone}, Details: &sdk.ChildDetails{Stats: []sdk.Stat{{Pzxid: 4}}, Data: [][]byte{nil}},
		}, sent.Kind.Info().Reply, "Multi")
		body := jute.AppendReply(nil, 1, &reply)[20:] // after the length, the xid, the zxid and the code
		if err := jute.DecodeReply(jute.ReplyHeader{}, sent.Kind, body, &read); err != nil || !reflect.DeepEqual(read, reply) {
			t.Errorf("%v: replied %+v, got %+v, %v", kind, reply, read, err)
		}
	}
}

func TestTheLogStoresTheFieldsOfEachRow(t *testing.T) {
	for _, kind := range requestKinds() {
		if op := sampleRequest(t, kind); op.Kind.Writes() {
			got, err := txn.Decode(txn.Append(nil, &txn.Txn{Kind: txn.Write, Op: op}))
			if err != nil || !reflect.DeepEqual(got.Op, op) {
				t.Errorf("%v: stored %+v, got %+v, %v", kind, op, got.Op, err)
			}
		}
	}
}

func TestTheServerCarriesOutEachRow(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1"})
		awaitLevel(t, n)
		for _, kind := range requestKinds() {
			reply := openClient(t, n, sdk.Login{}).ask(sampleRequest(t, kind))
			if len(reply.Result.Multi) > 0 {
				reply.Code = reply.Result.Multi[0].Code
			}
			if reply.Code == sdk.CodeUnimplemented || reply.Code == sdk.CodeMarshallingError {
				t.Errorf("%v has a row, but no code in the tree or the session: %v", kind, reply.Code)
			}
		}
	})
}

// On nodes that allow one permission each, an operation gets CodeNoAuth unless that is a permission of its row.
func TestTheTreeAsksForThePermissionOfEachRow(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, Config{ID: "n1", Super: []sdk.Identity{boss}})
		awaitLevel(t, n)
		owner, stranger := openClient(t, n, sdk.Login{}).asBoss(), openClient(t, n, sdk.Login{})
		for _, kind := range requestKinds() {
			info := kind.Info()
			if info.Perm == 0 || !info.Request.Path {
				continue
			}
			for _, perms := range []sdk.Perm{info.Perm, sdk.PermAll &^ info.Perm} {
				owner.ask(sdk.Op{Kind: sdk.OpDeleteTree, Path: "/p"})
				decides, acl := "/p/a", []sdk.ACL{{Perms: perms, Identity: sdk.Anyone}}
				if info.OnParent {
					decides = "/p"
				}
				owner.must(sdk.Op{Kind: sdk.OpPut, Path: "/p/a", ACL: []sdk.ACL{{Identity: sdk.Anyone}}})
				if info.Request.Revisions { // the root of a counted subtree decides
					owner.must(sdk.Op{Kind: sdk.OpCountRevisions, Path: "/p/a"})
				}
				owner.must(sdk.Op{Kind: sdk.OpSetACL, Path: decides, ACL: acl, Version: sdk.AnyVersion})

				op := sdk.Op{Kind: kind, Path: "/p/a", ACL: sdk.OpenACL(), Revisions: sdk.Revisions{Modified: 5}, Stat: new(sdk.Stat)}
				switch kind {
				case sdk.OpCreateTTL:
					op.Mode, op.TTL = sdk.ModeTTL, 1000
				case sdk.OpCreateContainer:
					op.Mode = sdk.ModeContainer
				}
				if info.InMulti {
					op = sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{op}}
				}
				reply := stranger.ask(op)
				if info.InMulti && len(reply.Result.Multi) > 0 {
					reply.Code = reply.Result.Multi[0].Code
				}
				if refused := reply.Code == sdk.CodeNoAuth; refused == (perms == info.Perm) {
					t.Errorf("%v with the permissions %05b on %s: %v", kind, perms, decides, reply.Code)
				}
			}
		}
	})
}
