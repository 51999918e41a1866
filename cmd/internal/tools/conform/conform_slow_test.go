//go:build slow && unix

package conform

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// faults are what a program can do wrong, the check that must find it, and what that says.
var faults = map[string]struct{ check, reason string }{
	"waits by hand":       {"by hand", "still runs"},
	"warns":               {"warnings", "a callback has failed"},
	"exits early":         {"handshake", "exit status 7"},
	"never ready":         {"ready", "not yet"},
	"fails":               {"ready", "cannot listen"},
	"keeps sessions":      {"life cycle", "sessions are open"},
	"answers out of turn": {"order", "client"},
	"finds nothing":       {"nodes", "none of the nodes from --seed"},
	"drops requests":      {"drain", "without answering a request in progress"},
	"dies when stopped":   {"back-pressure", "process is gone"},
	"leaves out":          {"resume", "misses the changes between them"},
	"stops following":     {"resume", "does not follow the changes again"},
	"stands still":        {"compaction", "neither follows again nor ends"},
	"spins":               {"compaction", "asked for its feed"},
	"gives up":            {"leader change", "client: exit status 1"},
	"leaves a lock":       {"crash", "is running already"},
	"does not end":        {"drain", "does not stop"},
	"answers strangers":   {"login", "serves a client without a login"},
	"serves its copy":     {"login", "reads in its own name"},
	"shares a login":      {"login", "after another client has logged in"},
	"creates open nodes":  {"open nodes", "gives /visited the open ACL"},
	"omits the address":   {"addresses", "without the client's address"},
	"takes anything":      {"settings", "accepts the unknown setting"},
}

// Each fault is found, by its check and by no other that could do without it; and a program without one conforms.
func TestEveryCheckCanFail(t *testing.T) {
	t.Parallel()
	for fault, want := range faults {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			got := check(t, fault)
			if fault == "fails" && got["ready"].Outcome != Failed {
				want.check = "handshake" // it ended before it was asked whether it is ready
			}
			outcome := Failed
			if want.check == "open nodes" || want.check == "addresses" || want.check == "warnings" || fault == "drops requests" {
				outcome = Warning
			}
			if got[want.check].Outcome != outcome || !strings.Contains(got[want.check].Reason, want.reason) {
				t.Errorf("%+v, want %s to fail with %q", got, want.check, want.reason)
			}
		})
	}
	checked := map[string]bool{}
	for _, want := range faults {
		checked[want.check] = true
	}
	for _, c := range checks {
		if !checked[c.name] {
			t.Errorf("no program fails %s", c.name)
		}
	}
}

// A failed check says how the program has ended, and shows its last words.
func TestFailureShowsItsCause(t *testing.T) {
	t.Parallel()
	for fault, want := range map[string]struct{ check, reason, output string }{
		"exits early":  {"handshake", "exit status 7", "cannot open users.db"},
		"exits later":  {"life cycle", "exit status 9", "users.db is damaged"},
		"panics later": {"life cycle", "exit status 2", "panic: index out of order"},
	} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			self, err := os.Executable()
			if err != nil {
				t.Fatal(err)
			}
			awaitEnd := step{"life cycle", false, func(ctx context.Context, t *trial) error {
				_ = t.visit(ctx, 1)
				<-t.run.ended
				return t.alive()
			}}
			got := map[string]Result{}
			subject := Subject{Path: self, Args: []string{"program", fault}}
			if _, err := runChecks(t.Context(), subject, append(checks[1:3:3], awaitEnd), func(r Result) { got[r.Check] = r }); err != nil {
				t.Fatal(err)
			}
			if r := got[want.check]; !strings.Contains(r.Reason, want.reason) || !strings.Contains(strings.Join(r.Output, "\n"), want.output) {
				t.Errorf("%+v, want %+v", got, want)
			}
		})
	}
}

// The etcd frontend keeps such a pool.
func TestAPoolOfSessionsIsNoLeak(t *testing.T) {
	t.Parallel()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var last Result
	list := append(checks[1:3:3], step{"life cycle", false, lifeCycle})
	// The client waits for its answers, so the program has opened a session when the client ends.
	subject := Subject{Path: self, Args: []string{"program", "keeps a pool"}, Client: []string{self, "program", "client"}, Seeds: seeds}
	_, err = runChecks(t.Context(), subject, list, func(r Result) { last = r })
	if err != nil || last.Check != "life cycle" || last.Outcome != OK {
		t.Errorf("%+v, %v", last, err)
	}
}

func TestGoodProgramConforms(t *testing.T) {
	t.Parallel()
	for name, result := range check(t, "none") {
		if result.Outcome != OK {
			t.Errorf("%s: %+v", name, result)
		}
	}
}

// checksFor returns the checks for a program with a fault. Their timeouts are short only where the fault makes them expire,
// and after the check that must find it. Only a program that needs the long check of back-pressure gets it.
func checksFor(fault string) []step {
	const short = 100 * time.Millisecond
	want, faulty := faults[fault]
	if !faulty {
		return checks
	}
	list := slices.DeleteFunc(slices.Clone(checks), func(c step) bool { return c.name == "back-pressure" && c.name != want.check })
	i := slices.IndexFunc(list, func(c step) bool { return c.name == want.check })
	find := list[i].do
	list[i].do = func(ctx context.Context, t *trial) error {
		switch fault {
		case "never ready":
			_ = until(ctx, patience, func() bool { // the test fails if the program never gives its reason
				_, why := t.run.client.Ready()
				return strings.Contains(fmt.Sprint(why), want.reason)
			})
			t.timeout = short
		case "waits by hand", "keeps sessions":
			t.timeout = short
		case "stops following", "stands still":
			t.recoveryTimeout = short
		}
		err := find(ctx, t)
		t.timeout, t.recoveryTimeout = time.Second, time.Second
		return err
	}
	return list
}

// check runs the checks on a program with a fault, and returns the results by name.
func check(t *testing.T, fault string) map[string]Result {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	settings, err := json.Marshal(map[string]string{"lock": filepath.Join(t.TempDir(), "lock")})
	if err != nil {
		t.Fatal(err)
	}
	subject := Subject{
		Path: self, Args: []string{"program", fault}, Settings: settings, Seeds: seeds,
		Client: []string{self, "program", "client"},
	}
	got := map[string]Result{}
	list := checksFor(fault)
	good, err := runChecks(t.Context(), subject, list, func(r Result) { got[r.Check] = r })
	if err != nil {
		t.Fatal(err)
	}
	bad := slices.ContainsFunc(slices.Collect(maps.Values(got)), func(r Result) bool { return r.Outcome == Failed })
	if good == bad || len(got) != len(list) {
		t.Errorf("good %v, results %+v", good, got)
	}
	return got
}
