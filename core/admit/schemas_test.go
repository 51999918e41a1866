package admit

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestTheSchemasOfASpaceHaveALimitOfMemory(t *testing.T) {
	large := `{"allOf": [` + strings.Repeat("{},", 24_000) + `{}]}`
	rule := func(name string) *active {
		r := &Rule{Name: name, Schema: []byte(large)}
		return &active{Rule: r, ruleMemory: r.ruleMemory()}
	}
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
		if _, err := checkRuleMemory(set, test.ops, 1<<30); (err != nil) != test.refused {
			t.Errorf("write %d: %v", i, err)
		}
	}
	for _, name := range []string{"new:a", "global"} {
		if _, err := checkRuleMemory(set, []sdk.Op{write(sdk.OpCreate, name)}, 128<<20); err == nil || !strings.Contains(err.Error(), "all rules") {
			t.Errorf("%s beyond the limit of all schemas: %v", name, err)
		}
	}
}

func TestALargeSchemaIsNotKeptBeforeItsRuleIsStored(t *testing.T) {
	d := New(Config{Logger: slog.New(slog.DiscardHandler)})
	defer d.Close()
	rule := &Rule{Name: "large", Schema: []byte(`{"allOf": [` + strings.Repeat("{},", 500) + `{}]}`)}
	if err := d.tryNative(t.Context(), rule); err != nil || len(d.loaded) > 0 {
		t.Errorf("the door keeps %d validators: %v", len(d.loaded), err)
	}
}
