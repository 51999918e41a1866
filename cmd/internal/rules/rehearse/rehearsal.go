package rehearse

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Config describes the rule of a rehearsal.
type Config struct {
	Rule  admit.Rule
	Code  []byte       // its module, if it has one
	Space access.Space // to which it belongs; zero for none

	// KeepWarn keeps the mode warn. A rule in any other mode is always enforced.
	KeepWarn bool
	// Writer holds the identities of a client that may have written the nodes of a scan.
	Writer []sdk.Identity
}

// Rehearsal judges writes with one rule, as a server does. One goroutine uses it at a time.
type Rehearsal struct {
	door   *admit.Door
	stage  *stage
	name   string            // of the rule
	spaces map[string]string // the name of its space, by the path
	writer []sdk.Identity

	rule    admit.Rule
	version int64
	unknown admit.Unknown // about the write that is being judged
	fuel    Fuel          // of that write
}

// Open puts a rule into force. The error says in one line why a server with this engine would refuse it. The caller closes
// the rehearsal, and then the engine.
func Open(ctx context.Context, engine sdk.Engine, cfg Config) (*Rehearsal, error) {
	r := &Rehearsal{name: "test", rule: cfg.Rule, writer: cfg.Writer}
	r.rule.OnError = "deny"
	if mode := r.rule.Mode; mode == admit.Audit || mode == admit.Off || mode == admit.Warn && !cfg.KeepWarn {
		r.rule.Mode = admit.Enforce
	}
	if cfg.Space.Name != "" {
		r.name, r.spaces = cfg.Space.Name+admit.SpaceMark+r.name, map[string]string{cfg.Space.Path: cfg.Space.Name}
	}
	r.stage = newStage(rules.SpacePrefix(r.name)+r.rule.Module, cfg.Code)
	r.door = admit.New(admit.Config{
		Engine: engine, Nodes: r.stage, Logger: slog.New(slog.DiscardHandler), Unknown: &r.unknown, Used: r,
	})
	r.door.UpdateWithSpaces(0, nil, r.spaces)
	if err := r.install(ctx); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

func (r *Rehearsal) install(ctx context.Context) error {
	data, err := encode(r.rule)
	if err != nil {
		return err
	}
	op := &sdk.Op{Kind: sdk.OpCreate, Path: sdk.JoinPath(admit.RulesRoot, r.name), Data: data}
	author := []sdk.Identity{sdk.Super} // as in update. For another author, the door would load the module again
	if verdict := r.door.Judge(ctx, 0, author, op); verdict.Refusal != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		reason := strings.TrimPrefix(verdict.Refusal.Reason, "rule "+r.name+": ")
		return errors.New(strings.Replace(reason, `module of validator "`+r.name+`"`, "the module", 1))
	}
	r.update(data)
	return nil
}

func (r *Rehearsal) update(data []byte) {
	r.version++
	r.door.UpdateWithSpaces(r.version, map[string][]byte{r.name: data}, r.spaces)
}

// renew changes the rule in what does not matter: that ends its quarantine.
func (r *Rehearsal) renew() {
	r.rule.Order++
	data, _ := encode(r.rule) // install has encoded the same rule
	r.update(data)
}

// Fault describes a failure of the module itself.
type Fault struct{ Reason, Trace string }

// Judge returns the verdict on a write beside a tree. If the module fails, it returns a refusal and the fault.
func (r *Rehearsal) Judge(ctx context.Context, tree admit.Nodes, session int64, who []sdk.Identity, op *sdk.Op) (admit.Verdict, *Fault) {
	r.stage.tree, r.fuel = tree, Fuel{}
	failed := r.Status().Failed
	verdict := r.door.Judge(ctx, session, who, op)
	status := r.Status()
	if status.Failed == failed {
		return verdict, nil
	}
	r.renew()
	return admit.Verdict{Refusal: &sdk.Rejection{Reason: "the module failed: " + status.LastFault}}, &Fault{status.LastFault, status.LastTrace}
}

// Fuel says how much of its limit a call of a validator has used.
type Fuel struct{ Used, Limit uint64 }

// Share returns the used part of the limit, from 0 to 1.
func (f Fuel) Share() float64 { return float64(f.Used) / float64(max(f.Limit, 1)) }

// Fuel returns the call that came nearest to its limit in the last [Rehearsal.Judge].
func (r *Rehearsal) Fuel() Fuel { return r.fuel }

// NoteUse implements admit.Config.Used.
func (r *Rehearsal) NoteUse(unit string, used, limit uint64) {
	if call := (Fuel{used, limit}); unit == "fuel" && call.Share() > r.fuel.Share() {
		r.fuel = call
	}
}

// Status returns the counters that a server would show for the rule.
func (r *Rehearsal) Status() admit.RuleStatus { return r.door.Rules()[0] }

// Close frees the module.
func (r *Rehearsal) Close() { r.door.Close() }
