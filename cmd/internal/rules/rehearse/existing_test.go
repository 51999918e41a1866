package rehearse

import (
	"context"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// written gives all nodes one version and one ACL.
type written struct {
	nodes
	version int32
	acl     []sdk.ACL
}

func (w written) Get(ctx context.Context, path string) ([]byte, sdk.Stat, error) {
	data, _, err := w.nodes.Get(ctx, path)
	return data, sdk.Stat{Version: w.version}, err
}

func (w written) GetACL(context.Context, string) ([]sdk.ACL, sdk.Stat, error) {
	return w.acl, sdk.Stat{}, nil
}

func TestScanReportsOnlyWhatNoPastExplains(t *testing.T) {
	ann := sdk.Identity{Scheme: sdk.SchemeSASL, ID: "ann"}
	counting := engine{"counts": func(w *sdk.Write) error {
		switch op := w.Ops[0]; {
		case !slices.Contains(w.Identities, ann):
			return &sdk.Rejection{Reason: "only ann"}
		case len(op.Data) != 1:
			return &sdk.Rejection{Reason: "one digit"}
		case !op.Old.Present && op.Data[0] != '1':
			return &sdk.Rejection{Reason: "begin with 1"}
		case op.Old.Present && op.Data[0] != op.Old.Data[0]+1:
			return &sdk.Rejection{Reason: "add 1"}
		}
		return nil
	}}
	module := admit.Rule{Module: digest("counts"), Reads: admit.ReadsOld}
	own, public := []sdk.ACL{{Perms: sdk.PermAll, Identity: ann}}, []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Anyone}}
	found, undecided := Count{Judged: 1, Refused: 1}, Count{Judged: 1, Undecided: 1}
	for name, test := range map[string]struct {
		rule admit.Rule
		tree written
		want Count
	}{
		"an owned node":             {admit.Rule{Builtin: "owner"}, written{nodes{"/a": ""}, 1, own}, undecided},
		"an open node":              {admit.Rule{Builtin: "owner"}, written{nodes{"/a": ""}, 1, public}, found},
		"a hidden ACL":              {admit.Rule{Builtin: "owner"}, written{nodes{"/a": ""}, 1, nil}, undecided},
		"the root":                  {admit.Rule{Builtin: "naming"}, written{nodes{"/": ""}, 0, public}, Count{Judged: 1}},
		"a bad name, changed":       {admit.Rule{Builtin: "naming"}, written{nodes{"/A": "1"}, 1, public}, found},
		"the same in CEL":           {admit.Rule{CEL: "op != 'create' || name == 'a'"}, written{nodes{"/A": "1"}, 1, public}, found},
		"a sequential node":         {admit.Rule{CEL: "name == 'a'"}, written{nodes{"/a0000000007": ""}, 0, public}, undecided},
		"another sequential node":   {admit.Rule{CEL: "name == 'a'"}, written{nodes{"/b0000000007": ""}, 0, public}, found},
		"a warning of each create":  {admit.Rule{Checks: []admit.Check{{CEL: "old != null", Warn: true}}}, written{nodes{"/a": "1"}, 1, public}, Count{Judged: 1, Warned: 1}},
		"a module, counted up":      {module, written{nodes{"/a": "3"}, 2, public}, undecided},
		"a module, a bad beginning": {module, written{nodes{"/a": "3"}, 0, public}, found},
		"a module, bad data":        {module, written{nodes{"/a": "xx"}, 2, public}, found},
	} {
		test.rule.Paths = []string{"/**"}
		r, err := Open(t.Context(), counting, Config{Rule: test.rule, Code: []byte("counts"), Writer: []sdk.Identity{ann}})
		if err != nil {
			t.Fatal(name, err)
		}
		for path := range test.tree.nodes {
			var findings []string
			count, err := r.Scan(t.Context(), test.tree, path, gather(&findings))
			if err != nil || count != test.want {
				t.Errorf("%s: %+v, want %+v: %q, %v", name, count, test.want, findings, err)
			}
		}
		r.Close()
	}
}
