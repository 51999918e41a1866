package plugin

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// eachFieldAlone returns one value for each field of T and of the structs in it, in which only that field is set.
func eachFieldAlone[T any]() (values []T) {
	var visit func(t reflect.Type, path []int)
	visit = func(t reflect.Type, path []int) {
		if t.Kind() != reflect.Struct {
			var v T
			fill(reflect.ValueOf(&v).Elem().FieldByIndex(path), 0)
			values = append(values, v)
			return
		}
		for i := range t.NumField() {
			if crosses(t, i) {
				visit(t.Field(i).Type, append(path, i))
			}
		}
	}
	visit(reflect.TypeFor[T](), nil)
	return values
}

func generatedSubmit(o *sdk.Op) *pluginpb.Frame {
	return &pluginpb.Frame{Id: 300, Body: &pluginpb.Frame_Submit{Submit: &pluginpb.Submit{Cookie: 7, Op: op(o)}}}
}

func generatedMessages(m *sdk.Message) *pluginpb.Frame {
	list := []*pluginpb.Message{message(m), message(m)}
	return &pluginpb.Frame{Id: 300, Body: &pluginpb.Frame_Messages{Messages: &pluginpb.Messages{Messages: list}}}
}

// sameAsGenerated checks that a frame has the bytes that the generated code makes, and returns it decoded.
func sameAsGenerated(t *testing.T, generated *pluginpb.Frame, got []byte) delivery {
	t.Helper()
	if want, err := encode(generated); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%v is encoded as\n%.200x, want\n%.200x", generated, got, want)
	}
	d, err := decode(got)
	if err != nil || d.id != 300 || d.cost != len(got) {
		t.Fatalf("%v is decoded as %+v, %v", generated, d, err)
	}
	return d
}

// Lengths of these sizes take one, two and three bytes.
var someData = [][]byte{{}, make([]byte, 120), make([]byte, 128), make([]byte, 20_000)}

// A field that is added to sdk.Op fails this test until it crosses, by hand or by generated code.
func TestEachFieldOfAnOperationCrossesAlone(t *testing.T) {
	ops := eachFieldAlone[sdk.Op]()
	for _, data := range someData {
		ops = append(ops, sdk.Op{Data: data, ACL: []sdk.ACL{{}, sdk.OpenACL()[0]}})
	}
	for _, o := range ops {
		got, _ := encodeSubmit(300, 7, &o)
		if d := sameAsGenerated(t, generatedSubmit(&o), got); !reflect.DeepEqual(d.submit, &submission{7, o}) {
			t.Errorf("%+v arrives as %+v", o, d.submit)
		}
	}
}

// A field that is added to sdk.Message, sdk.Result or sdk.Stat fails this test until it crosses.
func TestEachFieldOfAMessageCrossesAlone(t *testing.T) {
	messages := eachFieldAlone[sdk.Message]()
	for _, data := range someData {
		messages = append(messages, sdk.Message{Result: sdk.Result{Data: data}})
	}
	for _, m := range messages {
		got, _ := encodeMessages(300, []sdk.Message{m, m})
		if d := sameAsGenerated(t, generatedMessages(&m), got); !reflect.DeepEqual(messagesOf(d), []sdk.Message{m, m}) {
			t.Errorf("%+v arrives as %+v", m, messagesOf(d))
		}
	}
}

// A field that is added to sdk.Transaction or sdk.Change fails this test until it crosses.
func TestEachFieldOfATransactionCrossesAlone(t *testing.T) {
	txns := append(eachFieldAlone[sdk.Transaction](), sdk.Transaction{Changes: make([]sdk.Change, frequentChanges+1)})
	for _, c := range append(eachFieldAlone[sdk.Change](), sdk.Change{Version: -1, Owner: -1}) {
		txns = append(txns, sdk.Transaction{Changes: []sdk.Change{c, {}}})
	}
	for _, data := range someData {
		txns = append(txns, sdk.Transaction{Changes: []sdk.Change{{Data: data}}})
	}
	for _, txn := range txns {
		list := &pluginpb.Transactions{Transactions: []*pluginpb.Transaction{transaction(&txn), transaction(&txn)}}
		got, _ := encodeTransactions(300, []sdk.Transaction{txn, txn})
		d := sameAsGenerated(t, &pluginpb.Frame{Id: 300, Body: &pluginpb.Frame_Transactions{Transactions: list}}, got)
		if !reflect.DeepEqual(transactionsOf(d), []sdk.Transaction{txn, txn}) {
			t.Errorf("%+v arrives as %+v", txn, transactionsOf(d))
		}
	}
}

// frequentFrames returns a frame of each frequent kind.
func frequentFrames(write sdk.Op, reply sdk.Message) [][]byte {
	txn := sdk.Transaction{Zxid: 9, Time: 1, Session: -1, Changes: []sdk.Change{{Kind: sdk.Created, Path: write.Path, Data: write.Data}}}
	return [][]byte{
		encodeFrequentSubmit(1, 1, &write), encodeFrequentMessages(1, []sdk.Message{reply}), encodeFrequentTransactions(1, []sdk.Transaction{txn}),
	}
}

func TestAWriteAndItsReplyAreFrequent(t *testing.T) {
	write := sdk.Op{Kind: sdk.OpCreate2, Path: "/a", Data: []byte("x"), ACL: sdk.OpenACL(), Version: sdk.AnyVersion}
	reply := sdk.Message{Cookie: 1, Kind: write.Kind, Zxid: 9, Result: sdk.Result{Path: "/a", Data: write.Data, Stat: full[sdk.Stat]()}}
	for _, frame := range frequentFrames(write, reply) {
		if _, ok := decodeFrequent(frame); !ok {
			t.Errorf("%x is left to the generated code", frame)
		}
	}
}

// FuzzFrequent checks that the generated code accepts every frame that decodeFrequent accepts, and reads the same in it.
func FuzzFrequent(f *testing.F) {
	write := sdk.Op{Kind: sdk.OpCreate, Path: "/a", Data: []byte{}, ACL: sdk.OpenACL(), Mode: -1, Version: -1, Watch: true}
	reply := sdk.Message{Cookie: 1, Kind: -1, Code: -1, Zxid: -1, Result: sdk.Result{Path: "/a", Data: []byte{}, Stat: full[sdk.Stat]()}}
	for _, frame := range frequentFrames(write, reply) {
		f.Add(frame)
		f.Add(frame[:len(frame)-1])
		f.Add(append(bytes.Clone(frame), 6<<3|2, 0)) // a second body, Close, replaces the first
	}
	f.Add([]byte{1 << 3, 1, 3<<3 | 2, 2, 1<<3 | 2, 0})    // a cookie that is no number
	f.Add([]byte{1 << 3, 1, 3<<3 | 2, 3, 1<<3 | 2, 1, 0}) // likewise
	f.Fuzz(func(t *testing.T, frame []byte) {
		got, ok := decodeFrequent(frame)
		if !ok {
			return
		}
		want, err := decodeAny(frame)
		if want.frame.GetMessages() != nil {
			want.messages, want.frame = messagesOf(want), nil
		}
		if want.frame.GetTransactions() != nil {
			want.transactions, want.frame = transactionsOf(want), nil
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%x is decoded as %+v, want %+v, %v", frame, got, want, err)
		}
	})
}
