package httptasks

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// meter is a caller that counts what a task reads, and how often it reserves memory.
type meter struct {
	caller
	read, reservations int
}

func (m *meter) Do(ctx context.Context, op sdk.Op) (sdk.Result, error) {
	result, err := m.caller.Do(ctx, op)
	m.read += len(result.Data)
	return result, err
}

func (m *meter) Reserve(context.Context, int) error {
	m.reservations++
	return nil
}

func TestTransactionComputesOnlyWhatTheAnswerHolds(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := &meter{caller: start(t)}
		c.keepHistory("/shop")
		const nodes, size = 30, 700_000
		for i := range nodes {
			c.put(strings.Repeat("123456789\n", size/10), fmt.Sprint("/shop/lists/", i))
		}
		if _, err := c.Do(t.Context(), sdk.Op{Kind: sdk.OpDeleteTree, Path: "/shop/lists"}); err != nil {
			t.Fatal(err)
		}
		steps, err := Subtrees{}.Transaction(t.Context(), c, "/shop", c.LastZxid())
		if err != nil || len(steps) != nodes+1 {
			t.Fatalf("%d steps, %v", len(steps), err)
		}
		if last := steps[nodes]; !strings.Contains(steps[1].Diff, "\n-123456789\n") || last.Do != "delete" || last.Note != noRoom {
			t.Errorf("the first diff has %d bytes, and the last step is %+v", len(steps[1].Diff), last)
		}
		if c.reservations != 2 || c.read > maxHistoryRead+size { // the parent has the other diff
			t.Errorf("the task has computed %d diffs, and read %d bytes", c.reservations, c.read)
		}
	})
}

func TestTransactionIndentsJSONOfOneLine(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c := start(t)
		c.keepHistory("/shop")
		deep := func(value string) string { return strings.Repeat(`["]",`, 5000) + value + strings.Repeat("]", 5000) }
		for _, test := range []struct {
			before, after, want string
			indented            bool
		}{
			{`{"a":1,"b":2}`, `{"a":1,"b":3}`, "   \"a\": 1,\n-  \"b\": 2\n+  \"b\": 3\n", true},
			{`{"a":1}`, `{"a": 1}`, `+{"a": 1}`, false},
			{`{"a":1}`, `{"a":`, `-{"a":1}`, false},
			{deep("1"), deep("2"), "+" + deep("2"), false},
		} {
			c.put(test.before, "/shop/db")
			steps, err := Subtrees{}.Transaction(t.Context(), c, "/shop", c.put(test.after, "/shop/db"))
			if err != nil {
				t.Fatal(err)
			}
			if step := steps[0]; !strings.Contains(step.Diff, test.want) || step.Indented != test.indented {
				t.Errorf("%.20s: indented is %v: %.200s", test.after, step.Indented, step.Diff)
			}
		}
	})
}
