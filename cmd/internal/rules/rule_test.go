package rules

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
)

// TestEditsLeaveTheRest checks that editing a rule keeps all other keys, including unknown ones.
func TestEditsLeaveTheRest(t *testing.T) {
	for _, test := range []struct {
		object string
		edits  Edits
		want   string
	}{
		{`{"module":"a","paths":["/x"]}`, Edits{"mode": Quote("off")}, `{"mode":"off","module":"a","paths":["/x"]}`},
		{`{"module":"a","mode":"off"}`, Edits{"mode": Quote("audit")}, `{"mode":"audit","module":"a"}`},
		{`{"module":"a","later":{"b":[1e400, 9007199254740993]}}`, Edits{"module": Quote("b"), "previous": Quote("a")},
			`{"later":{"b":[1e400,9007199254740993]},"module":"b","previous":"a"}`},
		{`{"module":"a"}`, nil, `{"module":"a"}`},
	} {
		if got, err := test.edits.Apply([]byte(test.object)); string(got) != test.want || err != nil {
			t.Errorf("%v in %s: %s, %v, want %s", test.edits, test.object, got, err, test.want)
		}
	}
	if got, err := (Edits{"mode": Quote("off")}).Apply([]byte(`["module"]`)); err == nil {
		t.Errorf("a list became %s", got)
	}
}

func TestRollbackReturnsToTheRuleBefore(t *testing.T) {
	step := func(node []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return node
	}
	is := func(node []byte, want string) {
		t.Helper()
		if got := string(step(Edits{"before": nil}.Apply(node))); got != want {
			t.Fatalf("%s, want %s", got, want)
		}
	}
	first, second := []byte(`{"module":"a","settings":"1"}`), []byte(`{"cel":"true"}`)
	node := step(replace(first, second))
	node = step(replace(node, second)) // installing the same rule again must not forget the one before
	node = step(Rollback(step(withMode(node, "audit"))))
	is(node, `{"mode":"audit","module":"a","settings":"1"}`)
	is(step(Rollback(node)), `{"cel":"true","mode":"audit","previous":"a"}`)

	// An upgrade from b to c has left the key before as it was.
	is(step(Rollback([]byte(`{"before":{"module":"a"},"module":"c","previous":"b"}`))), `{"module":"b","previous":"c"}`)
}

// The time of a command does not pass while a module is compiled, and begins again afterwards.
func TestCompilingTakesNoTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := timeout.With(t.Context(), 10*time.Second)
		defer cancel()
		time.Sleep(9 * time.Second)
		compiling, compiled := whileCompiling(ctx)
		time.Sleep(5 * time.Minute)
		if compiling.Err() != nil || ctx.Err() != nil {
			t.Errorf("over while the module compiles: %v, %v", compiling.Err(), ctx.Err())
		}
		compiled()
		time.Sleep(9 * time.Second)
		if ctx.Err() != nil {
			t.Errorf("over after %v", ctx.Err())
		}
		time.Sleep(2 * time.Second)
		if err := ctx.Err(); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v", err)
		}
	})
}

// The command gives up if the server never finishes compiling.
func TestCompilingEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := timeout.With(t.Context(), time.Second)
		defer cancel()
		compiling, compiled := whileCompiling(ctx)
		defer compiled()
		time.Sleep(compileTimeout + time.Second)
		if !errors.Is(compiling.Err(), context.DeadlineExceeded) {
			t.Errorf("%v", compiling.Err())
		}
	})
}

// oneNode is a Session with the node of one rule.
type oneNode struct {
	Session
	data []byte
}

func (n *oneNode) Get(context.Context, string) ([]byte, sdk.Stat, error) {
	return n.data, sdk.Stat{}, nil
}

func (n *oneNode) Do(context.Context, sdk.Op) (sdk.Result, error) {
	return sdk.Result{}, sdk.CodeNoNode
}

func (n *oneNode) Set(_ context.Context, _ string, data []byte, _ int32) (sdk.Stat, error) {
	n.data = data
	return sdk.Stat{}, nil
}

func TestRewriteKeepsChecksThatTheClientDoesNotName(t *testing.T) {
	node := &oneNode{data: []byte(`{"paths":["/a"],"schema":{"type":"number"},"checks":[{"cel":"new < params"}],"params":"/p"}`)}
	for _, step := range []struct {
		checks       []admit.Check
		params, want string
	}{{nil, "", "new < params"}, {[]admit.Check{{CEL: "new > params"}}, "/p", "new > params"}} {
		var got Named
		err := Edit(t.Context(), node, "r", Rewrite(&admit.Rule{Paths: []string{"/b"}, Schema: []byte(`{"type":"integer"}`), Checks: step.checks, Params: step.params}, false, new(Vetting)))
		if err != nil || json.Unmarshal(node.data, &got) != nil || len(got.Checks) != 1 || got.Checks[0].CEL != step.want || got.Params != "/p" {
			t.Errorf("%v, %s", err, node.data)
		}
	}
}
