//go:build slow

package recipes_test

import (
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// trialTimeout is the session timeout of the program that meets the failure. Its holds end after 4 s of silence.
const trialTimeout = 6 * time.Second

// failure is what happens at one request.
type failure struct {
	fault   clienttest.Fault
	down    time.Duration // how long the program cannot connect afterwards; several moments
	cancels bool          // its context ends
	excuses []error       // what a call may return because of it
}

var failures = map[string]failure{
	"lost request":  {fault: clienttest.LoseRequest, down: 50 * time.Millisecond},
	"lost reply":    {fault: clienttest.LoseReply, down: 50 * time.Millisecond},
	"ended context": {cancels: true, excuses: []error{context.Canceled}},
	"ended context and lost reply": {
		fault: clienttest.LoseReply, down: 50 * time.Millisecond, cancels: true, excuses: []error{context.Canceled, client.ErrUnknownOutcome},
	},
	"outage": {fault: clienttest.LoseReply, down: 4500 * time.Millisecond, excuses: []error{recipes.ErrLost}},
}

// Each story runs once for each failure at each of its requests. Beside what the story checks, every call ends, fails only
// for a reason that the failure explains, and leaves no ephemeral node in the session, which lives on.
func TestEveryRecipeWithEveryFailureAtEveryRequest(t *testing.T) {
	requireStories(t)
	for name, story := range stories {
		for what, failure := range failures {
			t.Run(name+"/"+what, func(t *testing.T) {
				live(t, func(t *testing.T, s *clienttest.Server) {
					other, request := open(t, s, "other"), int32(1)
					for runTrial(t, s, other, story, failure, request) {
						request++
					}
					if request == 1 {
						t.Error("the story sends no request")
					}
				})
			})
		}
	}
}

// requireStories fails unless each exported type with a method that takes a context has a story, and the stories call a
// method of that name.
func requireStories(t *testing.T) {
	text := string(got(os.ReadFile("stories_test.go"))(t)) + string(got(os.ReadFile("acquirers_test.go"))(t))
	titles := strings.Fields(strings.Join(slices.Collect(maps.Keys(stories)), " "))
	for _, file := range got(filepath.Glob("*.go"))(t) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		for _, decl := range got(parser.ParseFile(token.NewFileSet(), file, nil, 0))(t).Decls {
			method, ok := decl.(*ast.FuncDecl)
			if !ok || method.Recv == nil || !method.Name.IsExported() {
				continue
			}
			recipe, signature := strings.TrimPrefix(types.ExprString(method.Recv.List[0].Type), "*"), types.ExprString(method.Type)
			sends := strings.Contains(signature, " context.Context") || strings.HasSuffix(signature, "*Lock")
			if sends && ast.IsExported(recipe) && (!slices.Contains(titles, recipe) || !strings.Contains(text, "."+method.Name.Name+"(")) {
				t.Errorf("%s.%s has no story in stories_test.go", recipe, method.Name)
			}
		}
	}
}

// trial is one run of a story.
type trial struct {
	*testing.T
	failure failure
	path    string          // of the recipe; it is missing at first, and names the request that fails
	c       *client.Client  // meets the failure
	ctx     context.Context // for the calls of c
	other   *client.Client  // meets none
	calm    context.Context // for the calls of other; ends only against a hang
	struck  atomic.Bool     // the failure has happened
}

// runTrial runs a story with a failure at one request, and reports whether the story had so many.
func runTrial(t *testing.T, s *clienttest.Server, other *client.Client, story func(*trial), f failure, request int32) bool {
	root := got(other.Create(t.Context(), fmt.Sprint("/request-", request), nil, sdk.ModePersistent, nil))(t)
	calm, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	ctx, cancel := context.WithCancel(calm)
	defer cancel()
	var downUntil atomic.Int64
	config := s.Config("program")
	dial := config.Dial
	config.Timeout = trialTimeout
	config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		select {
		case <-time.After(time.Until(time.Unix(0, downUntil.Load()))):
			return dial(ctx, network, address)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	r := &trial{T: t, failure: f, path: root + "/recipe", c: got(client.Dial(calm, config))(t), ctx: ctx, other: other, calm: calm}
	defer r.c.Close()
	var requests atomic.Int32
	s.Intercept("program", func(kind sdk.OpKind) clienttest.Fault {
		if kind == sdk.OpPing || requests.Add(1) != request {
			return clienttest.NoFault
		}
		r.struck.Store(true)
		downUntil.Store(time.Now().Add(f.down).UnixNano())
		if f.cancels {
			cancel()
		}
		return f.fault
	})
	story(r)
	wait(moment)
	s.Intercept("program", nil)
	r.must(r.c.Sync(calm, "/"))
	wait(moment)
	r.requireNoEphemerals(root)
	return r.struck.Load()
}

func (r *trial) requireNoEphemerals(path string) {
	names, stat, err := r.other.Children(r.calm, path)
	r.require(err == nil || errors.Is(err, sdk.CodeNoNode), "%v", err) // the server removes empty containers
	r.require(stat.EphemeralOwner != r.c.SessionID(), "%s stays", path)
	for _, name := range names {
		r.requireNoEphemerals(path + "/" + name)
	}
}

func (r *trial) require(right bool, format string, args ...any) {
	r.Helper()
	if !right {
		r.Fatalf("%s: %s", r.path, fmt.Sprintf(format, args...))
	}
}

func (r *trial) must(err error) {
	r.Helper()
	r.require(err == nil, "%v", err)
}

// ok reports whether a call of the program has succeeded. It fails the test unless the failure or also explains an error.
func (r *trial) ok(err error, also ...error) bool {
	r.Helper()
	excused := slices.ContainsFunc(append(also, r.failure.excuses...), func(e error) bool { return errors.Is(err, e) })
	r.require(err == nil || excused && r.struck.Load(), "%v", err)
	return err == nil
}

// wrote checks that the error of a write tells the truth about how often it was applied.
func (r *trial) wrote(err error, times int) {
	r.Helper()
	r.ok(err, client.ErrUnknownOutcome)
	right := times <= 1 && (errors.Is(err, client.ErrUnknownOutcome) || (err == nil) == (times == 1))
	r.require(right, "the write was applied %d times, and the call says: %v", times, err)
}

// absent is what read returns for a missing node.
const absent = "absent"

func (r *trial) read(path string) string {
	data, _, err := r.other.Get(r.calm, path)
	if errors.Is(err, sdk.CodeNoNode) {
		return absent
	}
	r.must(err)
	return string(data)
}

// corrected runs a write that changes a node. Whenever the other client sees the change, it undoes it, and is faster than a
// program that has lost the reply. The write must not come back.
func (r *trial) corrected(path string, write, undo func() error) {
	r.Helper()
	wait(moment) // for an earlier write whose context has ended
	before, times := r.read(path), 0
	result := begin(write)
	for pause, over := moment, false; !over; pause = min(2*pause, time.Second) {
		over = len(result) > 0
		wait(pause)
		if r.read(path) != before {
			times++
			r.must(undo())
			before = r.read(path)
		}
	}
	r.wrote(<-result, times)
}
