package native

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/sdk"
)

func TestOnlyAnObjectHasOptionalFields(t *testing.T) {
	for _, test := range []struct {
		cel             string
		passes, refused []string
	}{
		{`new.?ttl.orValue(30) > 5`, []string{`{}`, `ttl: 6`}, []string{`ttl = 5`, `<html>`, `null`, `7`, `true`, `"{}"`}},
		{`!has(new.ttl) || new.ttl > 5`, []string{`{}`}, []string{`text`, `null`}},
		{`new[?'ttl'].orValue(30) > 5`, []string{`{}`}, []string{`text`}},
		{`new[?0].orValue(30) > 5`, []string{`[]`}, []string{`text`}},
		{`new == null || new.ttl > 5`, []string{`ttl: 6`}, []string{`null`}},
		{`new.?a.?b.orValue(1) == 1`, []string{`{}`, `a:`, `a: {b: 1}`}, []string{`a: text`}},
		{`new.?a.b.orValue(1) == 1`, []string{`{}`, `a: {}`, `a: {b: 1}`}, []string{`a: text`}},
		{`!has(new.?a.b)`, []string{`{}`, `a: {}`}, []string{`a: text`}},
		{`new.all(x, !has(x.debug))`, []string{`[{}]`}, []string{`["debug"]`}},
		{`new.?a.optMap(x, !has(x.b)).orValue(true)`, []string{`{}`, `a: {}`}, []string{`a: text`}},
		{`type(new) == string || !has(new.a)`, []string{`text`}, []string{`7`}},
		{`new.ttl > old.?ttl.orValue(0)`, []string{`ttl: 1`}, nil},
		{`new > 5`, []string{`6`}, nil},
	} {
		if got := expression.UsageOf([]string{test.cel}).NonObjects; got != (test.refused != nil) {
			t.Errorf("%s: NonObjects is %v", test.cel, got)
		}
		for _, objects := range []bool{false, true} {
			v, err := Load(Rule{CEL: test.cel, Objects: objects})
			if err != nil {
				t.Fatal(err)
			}
			judge := func(kind sdk.OpKind, data string) error {
				op := sdk.WriteOp{Kind: kind, Path: "/a", Data: []byte(data), Old: &sdk.Node{Present: true, Data: []byte("<html>")}}
				return v.Validate(t.Context(), sdk.Write{Ops: []sdk.WriteOp{op}})
			}
			if err := judge(sdk.OpDelete, ""); err != nil {
				t.Errorf("%s refuses a delete: %v", test.cel, err)
			}
			for i, data := range append(test.passes, test.refused...) {
				err := judge(sdk.OpSetData, data)
				if (err != nil) != (objects && i >= len(test.passes)) || err != nil && !strings.Contains(err.Error(), "must be an object") {
					t.Errorf("%s, objects %v, %s: %v", test.cel, objects, data, err)
				}
			}
		}
	}
}
