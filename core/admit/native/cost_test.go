package native

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// forms has the ways in which the reference lets an expression reach a value. A word in angle brackets stands for any form
// of that name. The first form of each name has no such word.
var forms = map[string][]string{
	"object": {
		"new", "old", "params", "after.data(path)", "before.data(parent + '/' + name)", "<object>.spec", "<object>['spec']",
		"<object>.?spec.orValue({})", "<object>[?'spec'].orValue(dyn({'a': 1}))", "<object>.?spec.value()", "<object>.items[0]",
		"<object>.?items.orValue([{}])[0]", "(op == 'set' ? <object> : <object>)",
	},
	"optional list": {
		"new.?tags", "<object>.?tags", "<object>[?'tags']", "<object>.?spec.tags", "<object>.?spec.?tags", "<object>.?items[?0].tags",
		"<optional list>.or(<optional list>)", "optional.of(<list>)", "optional.ofNonZeroValue(<list>)",
		"<object>.?spec.optMap(s, s.tags)", "<object>.?spec.optFlatMap(s, s.?tags)",
	},
	"list": {
		"new.tags", "caller", "after.children(parent)", "<object>.tags", "<optional list>.orValue([])", "<optional list>.orValue(['a'])",
		"<optional list>.value()", "<optional list>.orValue(<list>)", "(<list> + <list>)", "<list>.filter(x, x != 'a')",
		"<list>.map(x, x.lowerAscii())", "<list>.transformList(i, x, x)", "<text>.split(',')", "(has(new.tags) ? <list> : [])",
		"dyn(<list>)", "<object>.?labels.orValue({}).map(k, k)", "<object>.?labels.orValue({}).transformList(k, v, v)",
		"[<list>][0]", "{'a': <list>}.a", "<object>.items.map(i, i.tags)[0]",
	},
	"text": {
		"new.image", "name", "path", "newText", "after.text(path)", "<object>.image", "<object>.?image.orValue('')",
		"<object>.?image.orValue(<text>)", "<object>.?image.value()", "<list>[0]", "<list>[?0].orValue('a')", "(<text> + <text>)",
		"<text>.lowerAscii()", "<text>.trim()", "<text>.substring(1)", "<text>.replace('a', 'b')", "<text>.find('[a-z]+')",
		"<list>.join(',')", "string(<text>)", "'%s'.format([<text>])", "<object>.?labels.orValue({})[?'t1'].orValue('')",
		"url('https://' + <text>).getHost()", "string(bytes(<text>))", "(op == 'set' ? <text> : 'a')",
	},
	"test": {
		"true", "<text> in <list>", "<text> == <text>", "<text> < <text>", "<text>.matches('^[a-z]+$')", "<text>.contains(<text>)",
		"<text>.startsWith(<text>)", "<text>.indexOf('a') < 9", "size(<list>) < 5", "<list> == <list>", "<list>.isSorted()",
		"<list>.all(t, t != 'debug')", "<list>.exists(t, t.matches('^[a-z]+$'))", "<list>.exists_one(t, t.endsWith('a'))",
		"<list>.all(i, t, i < 900 && t.contains('a'))", "<list>.all(t, t in new.?tags.orValue([]))", "sets.contains(<list>, <list>)",
		"<object>.?labels.orValue({}).all(k, v, k.matches('^t') && v.matches('^t'))", "<text> in <object>.?labels.orValue({})",
		"<object>.?items.orValue([]).all(i, i.?tags.orValue([]).all(t, t != 'debug'))", "isIP(<text>)", "isURL(<text>)",
		"isQuantity(<text>)", "cidr('10.0.0.0/8').containsIP(<text>)", "!format.dns1123Label().validate(<text>).hasValue()",
		"(<list> + <list>).exists(t, t.matches('^[a-z]+$'))",
		"<optional list> == <optional list>", "<list>.map(t, size(t)).sum() < 9", "!(<test>)", "(<test> || <test>)",
	},
}

// generate replaces the words in angle brackets with random forms, nested to a depth.
func generate(random *rand.Rand, form string, depth int) string {
	for name := range strings.SplitSeq("test,text,list,optional list,object", ",") {
		for strings.Contains(form, "<"+name+">") {
			choice := forms[name][0]
			if depth > 0 {
				choice = generate(random, forms[name][random.IntN(len(forms[name]))], depth-1)
			}
			form = strings.Replace(form, "<"+name+">", choice, 1)
		}
	}
	return form
}

func generatedRule(text string) Rule {
	return Rule{CEL: text, Format: "json", Objects: true, Params: strings.Contains(text, "params")}
}

// sameData is a tree in which every node has the same data and the same children.
type sameData struct {
	node  sdk.Node
	names []string
}

func (s sameData) Get(string) sdk.Node      { return s.node }
func (s sameData) Children(string) []string { return s.names }

// smallWrite returns a write whose lists of tags, labels and children have the 200 entries that the estimate assumes.
func smallWrite() sdk.Write {
	var tags []string
	labels := map[string]string{}
	for i := range 200 {
		tags = append(tags, fmt.Sprint("t", i))
		labels[tags[i]] = tags[i]
	}
	object := map[string]any{}
	for range 4 {
		object = map[string]any{"tags": tags, "labels": labels, "image": strings.Repeat("a", 200), "spec": object, "items": []any{object}}
	}
	data, _ := json.Marshal(object)
	tree := sameData{sdk.Node{Present: true, Data: data}, tags}
	op := sdk.WriteOp{Kind: sdk.OpSetData, Path: "/a/b", Data: data, Old: &tree.node, Params: &tree.node}
	return sdk.Write{Ops: []sdk.WriteOp{op}, Tree: tree, After: tree}
}

func TestGeneratedExpressionsInstallAndFitTheirFuel(t *testing.T) {
	random, write := rand.New(rand.NewPCG(127, 3)), smallWrite()
	for i := range 1000 {
		text := generate(random, forms["test"][i%len(forms["test"])], 1+i%3)
		v, err := Load(generatedRule(text))
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if i%20 != 0 { // parsing the data takes most of the time
			continue
		}
		err = v.Validate(t.Context(), write)
		if err != nil && strings.Contains(err.Error(), "fuel") {
			t.Errorf("%s installs, and then: %v", text, err)
		}
	}
}

func TestThreeLoopsAreRefusedHoweverTheyReachTheirLists(t *testing.T) {
	texts := []string{
		"new.?m.orValue([['a']])[0].all(a, new.?m.orValue([['a']]).all(b, b.all(c, a == c)))",
		"new.?a.or(optional.of([])).value().all(a, new.?a.orValue([]).all(b, new.?a.orValue([]).all(c, a == c)))",
		"new.?a.orValue([]).all(a, new.?a.orValue([" + strings.Repeat("1,", 2000) + "1]).all(b, [1,2,3,4,5,6,7,8,9].all(c, a == c)))",
	}
	random := rand.New(rand.NewPCG(127, 4))
	for i := range 200 {
		texts = append(texts, generate(random, "<list>.all(a, <list>.all(b, <list>.all(c, a == b || b == c)))", 1+i%3))
	}
	for _, text := range texts {
		_, err := Load(generatedRule(text))
		if err == nil || !strings.Contains(err.Error(), "nest fewer loops") || strings.Contains(err.Error(), "18446744073709551615") {
			t.Errorf("%.300s: %v", text, err)
		}
	}
}
