package admit

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/internal/feature"
	"github.com/grove-coordination/grove/sdk"
)

func TestTheSchemasOfASpaceHaveALimitOfMemory(t *testing.T) {
	large := `{"allOf": [` + strings.Repeat("{},", 24_000) + `{}]}`
	rule := func(name string) *active { return &active{Rule: &Rule{Name: name, Schema: []byte(large)}} }
	write := func(kind sdk.OpKind, name string) sdk.Op {
		if kind == sdk.OpDelete {
			return sdk.Op{Kind: kind, Path: RulesRoot + "/" + name}
		}
		return sdk.Op{Kind: kind, Path: RulesRoot + "/" + name, Data: []byte(`{"schema": ` + large + `}`)}
	}
	set := &ruleset{scopes: map[string]*scope{
		"shop": {path: "/shop", rules: []*active{rule("shop:a"), rule("shop:b")}},
		"old":  {path: "/old", rules: []*active{rule("old:a"), rule("old:b"), rule("old:c")}},
		"new":  {path: "/new"},
	}}
	for i, test := range []struct {
		ops     []sdk.Op
		refused bool
	}{
		{[]sdk.Op{write(sdk.OpCreate, "shop:c")}, true},
		{[]sdk.Op{write(sdk.OpSetData, "shop:b")}, false},
		{[]sdk.Op{write(sdk.OpDelete, "shop:b"), write(sdk.OpCreate, "shop:c")}, false},
		{[]sdk.Op{write(sdk.OpSetData, "old:a")}, false},
		{[]sdk.Op{write(sdk.OpCreate, "new:a"), write(sdk.OpCreate, "new:b"), write(sdk.OpCreate, "new:c")}, true},
	} {
		if _, err := checkSchemaMemory(set, test.ops); (err != nil) != test.refused {
			t.Errorf("write %d: %v", i, err)
		}
	}
}

func TestNewFormatFunctionsWaitForAllMembers(t *testing.T) {
	rule := []byte(`{"cel": "!format.uuid().validate(newText).hasValue()"}`)
	if checkFormatFunctions(rule, 7) == nil || checkFormatFunctions(rule, feature.Newest) != nil {
		t.Error("format.uuid must need level 8")
	}
}
