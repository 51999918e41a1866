package httptasks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/cmd/internal/data/historypolicy"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// caller implements http.Caller with a client.
type caller struct {
	*client.Client
	t *testing.T
}

func (caller) Credentials() []client.Credential { return nil }

func (caller) Reserve(context.Context, int) error { return nil }

func (c caller) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	if op.Kind != sdk.OpReconfig {
		return c.Client.Do(ctx, op)
	}
	text, stat, err := c.Reconfig(ctx, *op.Members)
	return sdk.Result{Data: []byte(text), Stat: stat}, err
}

var dryRun = http.WriteOptions{PlanOptions: http.PlanOptions{DryRun: true}}

func start(t *testing.T) caller {
	c, err := client.Dial(t.Context(), clienttest.Start(t).Config("a"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return caller{c, t}
}

func (c caller) load(file string) {
	c.t.Helper()
	if _, err := (Subtrees{}).Import(c.t.Context(), c, []byte(file), http.WriteOptions{}); err != nil {
		c.t.Fatal(err)
	}
}

func (c caller) export(path string) string {
	c.t.Helper()
	got, err := Subtrees{}.Export(c.t.Context(), c, http.ExportOptions{Path: path})
	if err != nil {
		return err.Error()
	}
	return got.File
}

func TestCopy(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c, ctx := start(t), t.Context()
		const file = "- path: /a\n  data: one\n- path: /a/bin\n  data_base64: /wA=\n  acl: ['world:anyone:ra']\n- path: /a/q\n  sequence: 7\n"
		c.load(file)
		plan, err := Subtrees{}.Copy(ctx, c, "/a", "/b", dryRun)
		if err != nil || plan.Problem != "" || !slices.Contains(plan.Steps, http.Step{Do: "create", Path: "/b/bin"}) || !strings.Contains(c.export("/b"), "/b: ") {
			t.Fatalf("dry run: %+v, %v, then %s", plan, err, c.export("/b"))
		}
		if _, err := (Subtrees{}).Copy(ctx, c, "/a", "/b", http.WriteOptions{}); err != nil || c.export("/b") != strings.ReplaceAll(file, "path: /a", "path: /b") {
			t.Fatalf("%v:\n%s", err, c.export("/b"))
		}
		for to, want := range map[string]sdk.Code{"/b": sdk.CodeNodeExists, "/none/b": sdk.CodeNoNode} {
			if _, err := (Subtrees{}).Copy(ctx, c, "/a", to, http.WriteOptions{}); !errors.Is(err, want) {
				t.Errorf("to %s: %v", to, err)
			}
		}
		if plan, err := (Subtrees{}).Copy(ctx, c, "/a", "/b/bin/c", dryRun); err != nil || !strings.Contains(plan.Problem, "/b/bin/c: ") {
			t.Errorf("below a node that allows no children: %+v, %v", plan, err)
		}
	})
}

// latecomer is a caller during whose read of a subtree another client creates a node.
type latecomer struct{ caller }

func (l latecomer) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	if op.Kind == sdk.OpGetNode && op.Path == "/a/x" {
		_, _ = l.Multi(ctx, sdk.Op{Kind: sdk.OpCreate, Path: "/a/y", ACL: sdk.OpenACL()}, // fails after the first time
			sdk.Op{Kind: sdk.OpSetData, Path: "/a/x", Data: []byte("see y")})
	}
	return l.caller.Do(ctx, op)
}

func TestCopyReadsOneInstant(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := start(t)
		c.load("- path: /a/x\n")
		_, err := Subtrees{}.Copy(t.Context(), latecomer{c}, "/a", "/b", http.WriteOptions{})
		if got := c.export("/b"); err != nil || !strings.Contains(got, "see y") || !strings.Contains(got, "/b/y") {
			t.Errorf("%v:\n%s", err, got)
		}
	})
}

// A copy lists the parent of an ephemeral node twice.
func TestCopyCountsEachNodeOnce(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := start(t)
		var file strings.Builder
		for i := range maxNodes / 2 {
			fmt.Fprintf(&file, "- path: /a/jobs/%d\n", i)
		}
		c.load(file.String())
		_, err := c.Create(t.Context(), "/a/jobs/lock", nil, sdk.ModeEphemeral, sdk.OpenACL())
		if err == nil {
			_, err = Subtrees{}.Copy(t.Context(), c, "/a", "/b", dryRun)
		}
		if err != nil {
			t.Error(err)
		}
	})
}

// rival is a caller before whose first write of data another client does something.
type rival struct {
	caller
	before func()
}

func (r *rival) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	sets := func(op sdk.Op) bool { return op.Kind == sdk.OpSetData }
	if r.before != nil && (sets(op) || slices.ContainsFunc(op.Ops, sets)) {
		r.before()
		r.before = nil
	}
	return r.caller.Do(ctx, op)
}

// TestOverwrite: a preview shows what is overwritten, and a later write of another client is never lost.
func TestOverwrite(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c, ctx := start(t), t.Context()
		c.load("- {path: /from, data: new, sequence: 7, acl: ['world:anyone:cdrwa', 'sasl:ann:r']}\n- {path: /to, data: old}")
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		preview := func() (*http.Plan, http.WriteOptions) {
			t.Helper()
			plan, err := Subtrees{}.Copy(ctx, c, "/from", "/to", http.WriteOptions{Overwrite: true, PlanOptions: dryRun.PlanOptions})
			if must(nil, err); plan.Problem != "" {
				t.Fatal(plan.Problem)
			}
			return plan, http.WriteOptions{Overwrite: true, PlanOptions: http.PlanOptions{Fingerprint: &plan.Fingerprint}}
		}
		plan, _ := preview()
		shown, _ := json.Marshal(plan.Steps)
		if string(shown) != `[{"do":"set","path":"/to","before":"old","after":"new"}]` {
			t.Errorf("the preview is %s", shown)
		}

		recreate := func() { // the version is 0 each time
			must(c.Multi(ctx, sdk.Op{Kind: sdk.OpDelete, Path: "/to", Version: sdk.AnyVersion},
				sdk.Op{Kind: sdk.OpCreate, Path: "/to", Data: []byte("theirs"), ACL: sdk.OpenACL()}))
		}
		set := func(path, data string) func() {
			return func() { must(c.Set(ctx, path, []byte(data), sdk.AnyVersion)) }
		}
		for _, test := range []struct {
			name           string
			before, during func()
		}{
			{"created again after the preview", recreate, nil}, {"created again during the write", func() {}, recreate},
			{"set after the preview", set("/to", "theirs"), nil}, {"set during the write", func() {}, set("/to", "theirs")},
			{"the original is set", set("/from", "newer"), nil},
		} {
			_, options := preview()
			test.before()
			_, err := Subtrees{}.Copy(ctx, &rival{c, test.during}, "/from", "/to", options)
			if !errors.Is(err, sdk.CodeBadVersion) || !strings.Contains(err.Error(), "changed") || !strings.Contains(c.export("/to"), "theirs") {
				t.Errorf("%s: %v, then %s", test.name, err, c.export("/to"))
			}
		}
		_, options := preview()
		if must(Subtrees{}.Copy(ctx, c, "/from", "/to", options)); c.export("/to") != "- path: /to\n  data: newer\n" {
			t.Errorf("without a rival: %s", c.export("/to"))
		}
	})
}

// TestMove: a move carries out only the plan of its preview, and replaces no node.
func TestMove(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c, ctx := start(t), t.Context()
		c.load("- {path: /from, data: a}\n- {path: /from/child, data: b}\n- {path: /taken}")
		move := func(to string, options http.PlanOptions) (*http.Plan, error) {
			return Subtrees{}.Copy(ctx, c, "/from", to, http.WriteOptions{Move: true, PlanOptions: options})
		}
		if _, err := move("/taken", http.PlanOptions{}); err == nil || !strings.Contains(err.Error(), "replaces no node") {
			t.Errorf("onto a node: %v", err)
		}
		for _, rival := range []bool{true, false} {
			plan, err := move("/to", dryRun.PlanOptions)
			if err != nil || plan.Steps[0].Do != "delete" {
				t.Fatal(plan, err)
			}
			if rival {
				c.load("- {path: /from/late}")
			}
			_, err = move("/to", http.PlanOptions{Fingerprint: &plan.Fingerprint})
			_, _, gone := c.Get(ctx, "/from")
			if errors.Is(err, sdk.CodeBadVersion) != rival || errors.Is(gone, sdk.CodeNoNode) == rival {
				t.Errorf("with a rival %v: %v, and the source: %v", rival, err, gone)
			}
		}
		if got := c.export("/to"); !strings.Contains(got, "/to/late") {
			t.Error(got)
		}
	})
}

// TestKeepsPrivate: new parents are as private as the node above them, and a plan warns of a node that is more open.
func TestKeepsPrivate(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c, ctx := start(t), t.Context()
		c.load("- {path: /closed, acl: ['world:anyone:cr', 'sasl:ann:cdrwa']}\n" +
			"- {path: /hashed, acl: ['digest:ann:xQJmxLMiHGwaqBvst5y6rkB6HQs=:cdrwa', 'world:anyone:cr']}")
		plan, err := Subtrees{}.Import(ctx, c, []byte("- path: /closed/a/b/c"), http.WriteOptions{})
		if err != nil || len(plan.Warnings) != 0 {
			t.Fatalf("%+v, %v", plan, err)
		}
		if got := c.export("/closed/a"); strings.Count(got, "sasl:ann:cdrwa") != 3 {
			t.Errorf("the parents are open:\n%s", got)
		}
		if _, err := (Subtrees{}).Import(ctx, c, []byte("- path: /hashed/a/b"), http.WriteOptions{}); err != nil {
			t.Errorf("below an ACL that only the server can copy: %v", err)
		}
		plan, err = Subtrees{}.Import(ctx, c, []byte("- {path: /hashed/c, container: true}"), http.WriteOptions{})
		if err != nil || !strings.Contains(strings.Join(plan.Warnings, ""), "more open than its parent") {
			t.Errorf("below a public parent: %+v, %v", plan, err)
		}
		c.load("- {path: /inbox, acl: ['digest:ann:xQJmxLMiHGwaqBvst5y6rkB6HQs=:cdrwa', 'world:anyone:c']}")
		if _, err := (Subtrees{}).Import(ctx, c, []byte("- {path: /inbox/c, container: true}"), http.WriteOptions{}); !errors.Is(err, sdk.CodeNoAuth) {
			t.Errorf("below an ACL that cannot be copied: %v", err)
		}
	})
}

func TestRevertOfAListedTransaction(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c, ctx := start(t), t.Context()
		if err := historypolicy.On(ctx, c, "/prod", history.NewPolicy(20)); err != nil {
			t.Fatal(err)
		}
		c.load("- {path: /staging/db, data: bad}\n- {path: /prod/db, data: good}\n- {path: /prod/gone, data: g}")
		if _, err := (Subtrees{}).Copy(ctx, c, "/staging", "/prod", http.WriteOptions{Overwrite: true, Delete: true}); err != nil {
			t.Fatal(err)
		}
		listed, err := Subtrees{}.Transactions(ctx, c, "/prod", 0, 1)
		if err != nil || !listed.More || fmt.Sprint(listed.Transactions[0].Changes) != "[{changed /prod/db} {deleted /prod/gone}]" {
			t.Fatalf("%+v, %v", listed, err)
		}
		wanted := &http.Reverting{Path: "/prod", Zxid: http.Zxid(listed.Transactions[0].Zxid), PlanOptions: dryRun.PlanOptions}
		if steps, err := (Subtrees{}).Transaction(ctx, c, "/prod", int64(wanted.Zxid)); err != nil || !strings.Contains(steps[0].Diff, "+bad") {
			t.Errorf("%+v, %v", steps, err)
		}
		plan, err := Subtrees{}.Revert(ctx, c, wanted)
		if err != nil || *plan.Steps[0].After != "good" {
			t.Fatalf("%+v, %v", plan, err)
		}
		wanted.PlanOptions = http.PlanOptions{Fingerprint: new("")}
		if _, err := (Subtrees{}).Revert(ctx, c, wanted); !errors.Is(err, sdk.CodeBadVersion) {
			t.Errorf("with an empty fingerprint: %v", err)
		}
		wanted.Fingerprint = &plan.Fingerprint
		if _, err := (Subtrees{}).Revert(ctx, c, wanted); err != nil || !strings.Contains(c.export("/prod"), "good") {
			t.Errorf("%v:\n%s", err, c.export("/prod"))
		}
	})
}

func TestLimits(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c, ctx := start(t), t.Context()
		var many, aliases strings.Builder
		for i := range maxNodes {
			fmt.Fprintf(&many, "- path: /m/%d\n", i)
		}
		aliases.WriteString("- {path: /a, data: &big " + strings.Repeat("x", 500_000) + "}\n")
		for i := range 9 {
			fmt.Fprintf(&aliases, "- {path: /a%d, data: *big}\n", i)
		}
		for name, file := range map[string]string{
			"aliases": aliases.String(), "parents": "- path: " + strings.Repeat("/a", 5000), "nodes": many.String() + strings.ReplaceAll(many.String(), "/m/", "/n/"),
		} {
			if _, err := (Subtrees{}).Import(ctx, c, []byte(file), http.WriteOptions{}); !errors.Is(err, sdk.CodeTooLarge) {
				t.Errorf("%s: %v", name, err)
			}
		}
		c.load(many.String())
		if got := c.export("/m"); got != errTooLarge.Error() {
			t.Errorf("export: %.100s", got)
		}
		for i := range 5 {
			c.load(fmt.Sprintf("- {path: /big/%d, data: %s}", i, strings.Repeat("x", 900_000)))
		}
		if got := c.export("/big"); got != errTooLarge.Error() {
			t.Errorf("export of large nodes: %.100s", got)
		}
	})
}

func TestRules(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c, ctx := start(t), t.Context()
		c.load(`[{"path": "/c/good", "data": "{\"n\": 1}"}, {"path": "/c/bad", "data": "{\"n\": 9}"}, {"path": "/other", "data": "x"},
		{"path": "/c"}, {"path": "/c/private", "acl": ["sasl:ann:cdrwa"]}]`)
		schema := &http.Rule{Name: "r", Paths: []string{"/c/*", "/c/bad", "/none/**"}, Schema: `{"properties": {"n": {"maximum": 5}}}`}
		cel := &http.Rule{Name: "r", Paths: []string{"/c/*"}, CEL: "new.n <= 5", Message: "too many"}
		for _, rule := range []*http.Rule{schema, cel} {
			got, err := Rules{}.Try(ctx, c, rule)
			if err != nil || got.Judged != 2 || got.Refused != 1 || got.Private != 1 || !got.Complete || got.Findings[0].Path != "/c/bad" {
				t.Errorf("%+v: %+v, %v", rule, got, err)
			}
		}
		for _, wrong := range []http.Rule{{Paths: cel.Paths}, {Paths: cel.Paths, Schema: "{"}, {Paths: cel.Paths, CEL: "new.("}, {Paths: []string{"c"}, CEL: "true"}} {
			if got, err := (Rules{}).Try(ctx, c, &wrong); err == nil {
				t.Errorf("%+v: %+v", wrong, got)
			}
		}
		write := func() error {
			_, err := c.Set(ctx, "/c/bad", []byte(`{"n": 8}`), sdk.AnyVersion)
			return err
		}
		if err := errors.Join(Rules{}.Install(ctx, c, schema), write()); err != nil {
			t.Fatalf("in the mode audit: %v", err)
		}
		if err := (Rules{}).Install(ctx, c, cel); !errors.Is(err, sdk.CodeNodeExists) || !strings.Contains(err.Error(), "the rule r") {
			t.Errorf("a second rule with the name: %v", err)
		}
		if err := errors.Join(Rules{}.SetMode(ctx, c, "r", "enforce"), Rules{}.Rewrite(ctx, c, cel)); err != nil {
			t.Fatal(err)
		}
		if err := write(); err == nil || !strings.Contains(err.Error(), "too many") {
			t.Errorf("a rewritten rule stays enforced: %v", err)
		}
		if err := (Rules{}).Rewrite(ctx, c, &http.Rule{Name: "r", Rollback: true}); err != nil {
			t.Fatal(err)
		}
		if err := write(); err == nil || !strings.Contains(err.Error(), "maximum") {
			t.Errorf("after a rollback the schema is enforced: %v", err)
		}
		if err := (Rules{}).SetMode(ctx, c, "../r", "off"); err == nil || !strings.HasPrefix(err.Error(), "name: ") {
			t.Errorf("a path as the name: %v", err)
		}
	})
}

func TestAWeakRuleNeedsAllowWeak(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := start(t)
		try := func(ctx context.Context, c http.Caller, r *http.Rule) error {
			_, err := Rules{}.Try(ctx, c, r)
			return err
		}
		for i, write := range []func(context.Context, http.Caller, *http.Rule) error{try, Rules{}.Install, Rules{}.Rewrite} {
			rule := &http.Rule{Name: "r", Paths: []string{"/a"}, Schema: `{"type": "integer", "maxLength": 5}`}
			err := write(t.Context(), c, rule)
			for _, want := range []string{"names no format", "maxLength", "allow_weak accepts it"} {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("write %d: got %v, want %q", i, err, want)
				}
			}
			rule.AllowWeak = true
			if err := write(t.Context(), c, rule); err != nil {
				t.Errorf("write %d: %v", i, err)
			}
		}
	})
}
