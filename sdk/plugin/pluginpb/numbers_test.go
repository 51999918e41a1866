package pluginpb

import (
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// An author who has only frontend.proto finds every number of package sdk in it, under the same name. The operations of
// ClickHouse Keeper are left out, because plugins cannot send them.
func TestNumbersAreThoseOfTheSDK(t *testing.T) {
	scope := sdkScope(t)
	for typeName, prefix := range map[string]string{
		"OpKind": "Op", "CreateMode": "Mode", "Code": "Code", "WatchType": "Watch", "EventKind": "Event", "ChangeKind": "", "Perm": "Perm",
	} {
		want, got := map[string]int64{}, map[string]int64{}
		for _, name := range scope.Names() {
			if c, ok := scope.Lookup(name).(*types.Const); ok && c.Exported() && c.Type().String() == "sdk."+typeName {
				want[strings.ToUpper(strings.TrimPrefix(name, prefix))], _ = constant.Int64Val(c.Val())
			}
		}
		maps.DeleteFunc(want, func(_ string, number int64) bool { return typeName == "OpKind" && sdk.OpKind(number).Info().Keeper })
		for i := range File_frontend_proto.Enums().Len() {
			enum := File_frontend_proto.Enums().Get(i)
			for j := 0; string(enum.Name()) == typeName && j < enum.Values().Len(); j++ {
				value := enum.Values().Get(j)
				if _, name, _ := strings.Cut(string(value.Name()), "_"); name != "NONE" {
					got[strings.ReplaceAll(name, "_", "")] = int64(value.Number())
				}
			}
		}
		if len(want) == 0 || !maps.Equal(got, want) {
			t.Errorf("%s: frontend.proto has\n%v, and package sdk\n%v", typeName, got, want)
		}
	}
}

// sdkScope returns the declarations of package sdk. Its constants need no imports, so errors about those do not matter.
func sdkScope(t *testing.T) *types.Scope {
	names, _ := filepath.Glob("../../*.go")
	set := token.NewFileSet()
	var files []*ast.File
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(set, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	pkg, _ := (&types.Config{IgnoreFuncBodies: true, Error: func(error) {}}).Check("sdk", set, files, nil)
	return pkg.Scope()
}
