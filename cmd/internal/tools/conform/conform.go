package conform

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// Subject is the program to check.
type Subject struct {
	Entry
	Path     string // of the executable, looked up in PATH if it has no slash
	Args     []string
	Env      []string // more environment variables, each as NAME=VALUE
	Settings []byte   // a JSON object, nil for none
	Seeds    []Seed
	// Client is a command that plays a client and fails when it does not get what it should; nil for none. It finds the
	// address that the frontend says it serves at in the environment variable GROVE_WHERE, and its host and port in
	// GROVE_ADDRESS. It must work again and again, and beside others of its kind. It logs in if it finds GROVE_USER and
	// GROVE_PASSWORD.
	Client []string
}

// The outcomes of a check.
const (
	OK      = "ok"
	Failed  = "FAILED"
	None    = "-"       // nothing to judge by
	Warning = "warning" // the program is unsafe, but conforms
)

// Result is what came of one check.
type Result struct {
	Check   string        `json:"check"`
	Outcome string        `json:"outcome"`
	Reason  string        `json:"reason,omitempty"` // of all outcomes but OK
	Took    time.Duration `json:"took_ns"`
	Output  []string      `json:"output,omitempty"` // of a failed check: the last lines that the program has written
}

// none is the reason why there is nothing to judge by.
type none string

func (n none) Error() string { return string(n) }

// warning is a finding that fails no check.
type warning string

func (w warning) Error() string { return string(w) }

// step is one check.
type step struct {
	name   string
	needed bool
	do     func(context.Context, *trial) error
}

// checks are done in this order. One that is needed is followed by no other when it fails.
var checks = []step{
	{"by hand", false, byHand},
	{"handshake", true, handshake},
	{"ready", true, ready},
	{"life cycle", false, lifeCycle},
	{"order", false, order},
	{"nodes", false, nodes},
	{"warnings", false, warnings},
	{"back-pressure", false, pressure},
	{"resume", false, resume},
	{"compaction", false, compaction},
	{"leader change", false, leaderChange},
	{"crash", true, crash},
	{"drain", false, drain},
	{"login", false, login},
	{"open nodes", false, openNodes},
	{"addresses", false, addresses},
	{"settings", false, settings},
}

// Run does all checks and passes each result to tell. It reports whether none has failed. An error means that the checks
// could not be done.
func Run(ctx context.Context, subject Subject, tell func(Result)) (bool, error) {
	return runChecks(ctx, subject, checks, tell)
}

func runChecks(ctx context.Context, subject Subject, checks []step, tell func(Result)) (bool, error) {
	node, dir, err := openCore(ctx)
	if err != nil {
		return false, err
	}
	defer os.RemoveAll(dir)
	defer node.Close()
	if err := subject.addAccounts(ctx, node, map[string]string{testUser: testPassword}); err != nil {
		return false, err
	}
	if err := markRoot(ctx, node); err != nil {
		return false, fmt.Errorf("set the ACL of the root: %w", err)
	}
	host, err := subject.host(ctx, node, false)
	if err != nil {
		return false, err
	}
	if err := plant(ctx, node, subject.Seeds); err != nil {
		return false, err
	}
	t := newTrial(subject, node)
	t.witness = newWitness(host, t.safety)
	t.witness.findings.seeds = subject.Seeds
	defer t.stop()
	good, missing := true, ""
	for _, check := range checks {
		result := Result{Check: check.name, Outcome: None, Reason: missing}
		if missing == "" {
			result = judge(ctx, t, check.name, check.do)
		}
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		if result.Outcome == Failed {
			good = false
			if check.needed {
				missing = "not checked, because " + check.name + " has failed"
			}
		}
		tell(result)
	}
	return good, nil
}

func judge(ctx context.Context, t *trial, name string, do func(context.Context, *trial) error) Result {
	began := time.Now()
	err := do(ctx, t)
	result := Result{Check: name, Outcome: OK, Took: time.Since(began)}
	_, undecided := errors.AsType[none](err)
	_, warns := errors.AsType[warning](err)
	if crash := t.said.crashed(); crash != "" && (err == nil || undecided || warns) { // a check may allow an end, but no crash
		err, undecided, warns = errors.New("the program has crashed: "+crash), false, false
		if t.run != nil {
			err = t.because(ctx, err)
		}
	}
	switch {
	case undecided:
		result.Outcome, result.Reason = None, err.Error()
	case warns:
		result.Outcome, result.Reason = Warning, err.Error()
	case err != nil:
		result.Outcome, result.Reason, result.Output = Failed, err.Error(), t.said.take()
	}
	return result
}

// openCore opens a server core in a temporary folder, and waits until it serves.
func openCore(ctx context.Context) (*core.Node, string, error) {
	return openCoreWith(ctx, map[string]string{testUser: testPassword})
}

// openCoreWith is openCore with the passwords of other users.
func openCoreWith(ctx context.Context, users map[string]string) (node *core.Node, dir string, err error) {
	dir, err = os.MkdirTemp("", "grove-conform-")
	if err != nil {
		return nil, "", err
	}
	peer, err := net.Listen("tcp", "127.0.0.1:0")
	if err == nil {
		node, err = core.Open(core.Config{ID: "n1", Dir: dir, PeerListener: peer, FileUser: func(user, password string) []sdk.Identity {
			if right, known := users[user]; !known || password != right {
				return nil
			}
			return []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: user}}
		}})
	}
	if err == nil {
		err = until(ctx, patience, func() bool {
			status, err := node.Status(ctx)
			return err == nil && status.Serving && node.Level() == core.FeatureLevel
		})
	}
	if err != nil {
		return nil, "", errors.Join(fmt.Errorf("start the server for the checks: %w", err), os.RemoveAll(dir))
	}
	return node, dir, nil
}

// patience is how long a program may take for what it should do soon. Tests make it longer.
var patience = 15 * time.Second

// healthTimeout is plugin.Command.HealthTimeout. Only tests set it, because they run dozens of programs at once.
var healthTimeout time.Duration

var errPatience = errors.New("it took too long")

// until asks again and again, until the answer is yes.
func until(ctx context.Context, most time.Duration, yes func() bool) error {
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(most); !yes(); {
		select {
		case <-tick.C:
		case <-deadline:
			return errPatience
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
