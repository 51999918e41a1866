package sdk

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"math"
	"path/filepath"
	"strings"
	"testing"
)

// declaredKinds returns the constants of type OpKind in the source of this package, by their names.
func declaredKinds(t *testing.T) map[string]OpKind {
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	positions := token.NewFileSet()
	var files []*ast.File
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(positions, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	// The constants need no imported package, so the errors about those do not matter.
	checked, _ := (&types.Config{Error: func(error) {}, IgnoreFuncBodies: true}).Check("sdk", positions, files, nil)
	kinds := make(map[string]OpKind)
	for _, name := range checked.Scope().Names() {
		if c, ok := checked.Scope().Lookup(name).(*types.Const); ok && c.Type().String() == "sdk.OpKind" {
			value, _ := constant.Int64Val(c.Val())
			kinds[name] = OpKind(value)
		}
	}
	return kinds
}

func TestEachOperationHasOneRow(t *testing.T) {
	kinds := declaredKinds(t)
	for name, kind := range kinds {
		if row := kind.Info(); row.kind != kind || !strings.EqualFold("Op"+row.Name, name) {
			t.Errorf("%s has no row in optable.go: its lookup finds %q", name, row.Name)
		}
	}
	if rows := len(operations) - 1; rows != len(kinds) {
		t.Errorf("the table has %d rows for %d constants", rows, len(kinds))
	}
}

func TestAnUnknownOperationHasTheEmptyRow(t *testing.T) {
	for _, kind := range []OpKind{math.MinInt32, -12, -2, 0, 20, 1000, OpKind(len(opRows)) + OpCloseSession, math.MaxInt32} {
		if row := kind.Info(); *row != (OpInfo{}) || kind.IsExtension() {
			t.Errorf("kind %d has the row %+v", kind, row)
		}
	}
}

func TestNoRowContradictsItself(t *testing.T) {
	for _, row := range operations {
		logged, has := row.Writes || row.InMulti, row.Request
		for rule, broken := range map[string]bool{
			"a read is not in the log":                        row.Reads && logged,
			"only a read lists or stands in a multiRead":      (row.Lists || row.InMultiRead || row.InKeeperMultiRead) && !row.Reads,
			"only the log changes the state":                  (row.Modifies || row.Grows) && !logged,
			"what validators judge modifies a node at Path":   (row.Change != 0 || row.Compound) && !(row.Modifies && has.Path),
			"what modifies nodes has a line in the audit log": row.Modifies && row.Audit == "",
			"what modifies a node needs a permission":         row.Modifies && !has.Ops && !has.Keys && row.Perm == 0,
			"a permission is one on a node or a lease":        row.Perm != 0 && !has.Path && !has.Lease,
			"a write that stores data or an ACL grows":        logged && (has.Data || has.ACL) && !row.Grows,
			"renewals and releases need no room":              (row.KeepsAlive || row.Releases) && row.Grows,
			"Grove's own records need a feature level":        (logged && (row.kind.IsExtension() || row.Keeper)) != (row.Level > 0),
			"only a compound write has a plain form":          row.Plain != 0 && !(row.Compound && row.Plain.Info().Perm == row.Perm),
			"a heavy read is costly":                          row.Heavy && !row.Costly,
		} {
			if broken {
				t.Errorf("%s breaks the rule that %s", row.Name, rule)
			}
		}
	}
}
