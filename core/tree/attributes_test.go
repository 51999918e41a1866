package tree

import (
	"bytes"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// The counter rises and never falls. A multi that fails takes it back, and an earlier image does not see it.
func TestRaiseSequence(t *testing.T) {
	tr, zxid := New(), int64(0)
	multi := func(ops ...sdk.Op) []sdk.OpResult {
		zxid++
		result, _, _ := tr.Write(Stamp{Zxid: zxid}, Actor{Session: 1}, &sdk.Op{Kind: sdk.OpMulti, Ops: ops}, nil)
		return result.Multi
	}
	raise := func(path string, to int64) sdk.Op { return sdk.Op{Kind: sdk.OpRaiseSequence, Path: path, Sequence: to} }
	job := sdk.Op{Kind: sdk.OpCreate, Path: "/q/", Mode: sdk.ModePersistentSequential, ACL: sdk.OpenACL()}
	multi(sdk.Op{Kind: sdk.OpCreate, Path: "/q", ACL: sdk.OpenACL()},
		sdk.Op{Kind: sdk.OpCreate, Path: "/mine", ACL: sdk.OpenACL(), Mode: sdk.ModeEphemeral})

	for code, op := range map[sdk.Code]sdk.Op{
		sdk.CodeNoNode: raise("/none", 1), sdk.CodeNoAuth: raise(configPath, 1), sdk.CodeNoChildrenForEphemerals: raise("/mine", 1),
		sdk.CodeBadArguments: raise("/q", sdk.MaxSequence+1),
	} {
		if got := multi(raise("/q", 900), job, op)[2].Code; got != code {
			t.Errorf("%+v: %v, want %v", op, got, code)
		}
	}
	image := tr.Capture()
	defer image.Release()
	multi(raise("/q", 70))
	var snapshot bytes.Buffer
	if err := image.Save(&snapshot, new(sync.Mutex)); err != nil {
		t.Fatal(err)
	}
	if old, err := Load(&snapshot); err != nil || (reader{tree: old}).attributes(old.nodes.find("/q")).Sequence != 0 {
		t.Errorf("the image sees the counter: %v", err)
	}
	if got := multi(raise("/q", 5), job)[1].Path; got != "/q/0000000070" {
		t.Errorf("the next child is %s", got)
	}
}
