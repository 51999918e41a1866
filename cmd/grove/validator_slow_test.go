//go:build slow

package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
)

// agreement describes a rule of the space shop for the nodes DIR/*, and writes under it.
type agreement struct {
	name  string
	flags string // that all commands take, with " | " between them
	file  string // the content of FILE
	keys  string // KEY=VALUE: a flag of install and scan, and a key in a file of cases

	legal     []string // writes that the rule accepts, as "create NAME DATA" or "set NAME DATA"
	undecided int      // of the nodes that they leave
	illegal   string   // a write that it then refuses
	reason    string   // for that; without such a write, the reason for which the rule itself is refused
	shows     bool     // scan finds the illegal write if it happens all the same
	warning   string   // about the rule
}

var agreements = []agreement{
	{name: "schema", flags: "--format | yaml | --schema | FILE", file: `{"type":"integer"}`,
		legal: []string{"create a 1"}, illegal: "set a x", reason: "want integer", shows: true},
	{name: "defaults", flags: "--format | yaml | --schema | FILE | --defaults", file: `{"type":"object","required":["n"],"properties":{"n":{"default":1}}}`,
		legal: []string{"create a {}"}, illegal: "set a 1", reason: "want object", shows: true},
	{name: "ratchet", flags: "--format | yaml | --cel | new.n < 5 | --ratchet",
		legal: []string{`create a {"n":1}`}, illegal: `set a {"n":7}`, reason: "must satisfy", shows: true},
	{name: "steps", flags: "--format | yaml | --cel | old == null ? new == 1 : new == old + 1",
		legal: []string{"create a 1", "set a 2"}, undecided: 1, illegal: "create b 2", reason: "must satisfy", shows: true},
	{name: "steps-and-bound", flags: "--format | yaml | --cel | (old == null ? new == 1 : new > old) && new < 5",
		legal: []string{"create a 1", "set a 2"}, undecided: 1, illegal: "set a 7", reason: "must satisfy", shows: true},
	{name: "before", flags: "--format | yaml | --cel | before.has(path) ? new == before.data(path) + 1 : new == 1",
		legal: []string{"create a 1", "set a 2"}, undecided: 1, illegal: "set a 7", reason: "must satisfy"},
	{name: "op", flags: "--cel | op != 'create' || newText == 'draft'",
		legal: []string{"create a draft", "set a done"}, undecided: 1, illegal: "create b done", reason: "must satisfy", shows: true},
	{name: "writer", flags: "--format | yaml | --cel | caller.exists(c, c == 'sasl:ann') | --cel | new < 5",
		legal: []string{"create a 1"}, undecided: 1, illegal: "set a 7", reason: "must satisfy new < 5", shows: true},
	{name: "writer-or-field", flags: "--format | yaml | --cel | ('sasl:ann' in caller || new.open) && name == 'a'",
		legal: []string{"create a {}"}, undecided: 1, illegal: "create b {}", reason: "must satisfy", shows: true},
	{name: "creates", flags: "--format | yaml | --schema | FILE", file: `{"type":"integer"}`, keys: "kind=create",
		legal: []string{"create a 1", "set a x"}, undecided: 1, illegal: "create b x", reason: "want integer", shows: true},
	{name: "sets", flags: "--format | yaml | --schema | FILE", file: `{"type":"integer"}`, keys: "kind=set",
		legal: []string{"create a x"}, undecided: 1, illegal: "set a z", reason: "want integer", shows: true},
	{name: "no-sets", flags: "--builtin | immutable", keys: "kind=set",
		legal: []string{"create a 1"}, undecided: 1, illegal: "set a 2", reason: "made once"},
	{name: "immutable", flags: "--builtin | immutable", legal: []string{"create a 1"}, illegal: "set a 2", reason: "made once"},
	{name: "monotonic", flags: "--builtin | monotonic | --settings | FILE", file: "strictly",
		legal: []string{"create a 1", "set a 2"}, illegal: "set a 2", reason: "must grow"},
	{name: "children", flags: "--builtin | size | --settings | FILE", file: "DIR - 2",
		legal: []string{"create a 1", "create b 1", "set a 2"}, illegal: "create c 1", reason: "3 children", shows: true},
	{name: "transition", flags: "--format | yaml | --schema | FILE",
		file:  `{"type":"integer","x-kubernetes-validations":[{"rule":"self == oldSelf.orValue(0) + 1","optionalOldSelf":true}]}`,
		legal: []string{"create a 1", "set a 2"}, undecided: 1, illegal: "set a 7", reason: "must satisfy"},
	{name: "weak", flags: "--format | yaml | --schema | FILE", file: `{"type":"integer","x-kubernetes-validations":[{"rule":"self.nothing()"}]}`,
		reason: "undeclared reference"},
	{name: "params", flags: "--format | yaml | --params | DIR | --cel | new <= params",
		legal: []string{"create a 3"}, illegal: "set a 4", reason: "must satisfy", shows: true},
	{name: "fuel", flags: "--format | yaml | --cel | new < 5", keys: "fuel=200000000", reason: "the rule of a space can have"},
	{name: "reads-outside", flags: "--format | yaml | --cel | new == 1 || !after.has('/else')",
		legal: []string{"create a 1"}, illegal: "set a 2", reason: "cannot read a node outside /shop", shows: true},
	{name: "params-outside", flags: "--format | yaml | --params | /else | --cel | new <= params", reason: "must begin with /shop"},
	{name: "memory", flags: "--module | FILE", file: "\x00asm\x01\x00\x00\x00", keys: "memory=100000000", reason: "the rule of a space can have"},
}

func TestTestScanInstallAndTheServerAgree(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		for _, a := range agreements {
			a.check(c)
		}
	})
}

func (a agreement) check(c sharedCluster) {
	dir := "/shop/" + a.name
	expect := func(fails bool, text, line string, flags ...string) {
		c.t.Helper()
		stdout, stderr, status := runGrove(c.t, append(append(c.login("ann"), strings.Fields(line)...), flags...)...)
		if (status != 0) != fails || !strings.Contains(stdout+stderr, text) {
			c.t.Errorf("%s: %s: status %d, want failure %v and %q:\n%s%s", a.name, line, status, fails, text, stdout, stderr)
		}
	}
	flags := strings.Split(strings.NewReplacer("DIR", dir, "FILE", "file.txt").Replace(a.flags), " | ")
	clitest.WriteFile(c.t, ".", "file.txt", strings.ReplaceAll(a.file, "DIR", dir))
	clitest.WriteFile(c.t, ".", "cases.yaml", a.cases(dir))
	scope := " --path " + dir + "/*"
	if a.keys != "" {
		scope += " --" + a.keys
	}
	c.as("ann", "create", dir, "3")
	for _, line := range []string{"validator test cases.yaml", "validator scan" + scope, "validator install r" + scope} {
		if a.illegal == "" {
			expect(true, a.reason, line, flags...)
		} else {
			expect(false, a.warning, line, flags...)
		}
	}
	if a.illegal == "" {
		return
	}

	command := func(write string) string { return strings.Replace(write, " ", " "+dir+"/", 1) }
	for _, write := range a.legal {
		expect(false, "", command(write))
	}
	expect(true, a.reason, command(a.illegal))
	summary := "nodes judged\n"
	if a.undecided > 0 {
		summary = fmt.Sprintf(", %d of them undecided\n", a.undecided)
	}
	expect(false, summary, "validator scan r")

	expect(false, "", "validator mode r off")
	expect(false, "", command(a.illegal))
	finding := ""
	if a.shows {
		finding = a.reason
	}
	expect(a.shows, finding, "validator scan r")
	expect(a.shows, finding, "validator scan"+scope, flags...)
	expect(false, "", "validator remove r")
}

// cases returns the writes as a file of cases. Each case has the tree that the earlier ones leave.
func (a agreement) cases(dir string) string {
	key := strings.Replace(a.keys, "=", ": ", 1)
	if kind, ok := strings.CutPrefix(a.keys, "kind="); ok {
		key = "kinds: [" + kind + "]"
	}
	text := fmt.Sprintf("rule: {space: /shop, paths: ['%s/*'], %s}\ncases:\n- {create: no-path, expect: deny}\n", dir, key)
	tree := map[string]string{dir: "3"}
	add := func(write, verdict string) {
		var nodes []string
		for path, data := range tree {
			nodes = append(nodes, fmt.Sprintf("%s: %q", path, data))
		}
		words := strings.Fields(write)
		path := dir + "/" + words[1]
		text += fmt.Sprintf("- {%s: %s, data: %q, as: ['sasl:ann'], tree: {%s}, %s}\n", words[0], path, words[2], strings.Join(nodes, ", "), verdict)
		tree[path] = words[2]
	}
	for _, write := range a.legal {
		add(write, "expect: admit")
	}
	if a.illegal != "" {
		add(a.illegal, fmt.Sprintf("expect: deny, reason: %q", a.reason))
	}
	return text
}
