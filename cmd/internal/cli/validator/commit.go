package validator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/access/own"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/wire"
)

const (
	// usualRequest is the size of a transaction that a server with the default limit accepts, with room for its guards.
	usualRequest = wire.DefaultFrameLimit - 32<<10
	opBytes      = 256 // of an operation besides its data, at most
	maxCommits   = 5   // attempts at one transaction
)

var errChangedMeanwhile = errors.New("another client has changed the rules meanwhile: look at them with --dry-run, and apply again")

// commit carries out a plan.
type commit struct {
	*plan
	c     *client.Client
	split bool // value of --split
}

// run uploads the modules, writes the rules, and deletes the modules that no rule needs any more.
func (c *commit) run(ctx context.Context) error {
	defer timeout.Pause(ctx)()
	staged, err := c.stage(ctx)
	if err == nil {
		err = c.writeAll(ctx)
	}
	if errors.Is(err, client.ErrUnknownOutcome) {
		return err
	}
	for _, name := range slices.Concat(c.Changed, c.Removed) {
		var was rule
		_ = json.Unmarshal(c.from.nodes[name].data, &was) // a node that is no rule has no module
		staged = append(staged, was.Module, was.Previous)
	}
	slices.Sort(staged)
	for _, digest := range slices.Compact(staged) {
		_ = timeout.Step(ctx, func(ctx context.Context) error { // if this fails, the leader deletes the module after an hour
			return deleteUnusedModule(ctx, c.c, c.from.space, digest)
		})
	}
	return err
}

// stage creates the parent of the rules, uploads the modules of the rules that change, and returns their digests.
func (c *commit) stage(ctx context.Context) (digests []string, err error) {
	step := func(do func(ctx context.Context) error) error {
		return retry.IfLost(ctx, func() error { return timeout.Step(ctx, do) })
	}
	err = step(func(ctx context.Context) error {
		_, exists, err := c.c.Exists(ctx, rulesRoot)
		if err != nil || exists {
			return err
		}
		if err = own.Create(ctx, c.c, rulesRoot, nil); errors.Is(err, sdk.CodeNodeExists) {
			return nil
		}
		return err
	})
	for _, r := range c.rules {
		if err == nil && c.writes(r) && r.module != nil && !slices.Contains(digests, r.Module) {
			digests, r.module.space = append(digests, r.Module), c.from.space
			err = step(func(ctx context.Context) error { return r.module.upload(ctx, c.c) })
		}
	}
	return digests, err
}

// writeAll makes the change in one transaction, or with --split in as few as possible. Then it removes rules last, so that
// no path is without a rule in between.
func (c *commit) writeAll(ctx context.Context) error {
	left := slices.Concat(c.Changed, c.Added, c.Removed)
	for all, before := len(left), c.from; len(left) > 0; {
		n := len(left)
		for c.split && n > 1 && c.size(left[:n]) > usualRequest {
			n--
		}
		err := c.write(ctx, before, left[:n])
		if err == nil {
			if left = left[n:]; len(left) > 0 {
				before, err = c.reread(ctx, left)
			}
		}
		if err != nil && len(left) < all {
			return fmt.Errorf("%w; %d of %d changes are made", err, all-len(left), all)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// reread reads the rules again. It returns errChangedMeanwhile unless the plan is carried out but for the named rules.
func (c *commit) reread(ctx context.Context, left []string) (*installed, error) {
	now, err := readInstalled(ctx, c.c, c.from.space)
	if err != nil {
		return nil, err
	}
	p, err := newPlan(now, c.rules)
	if err == nil && !slices.Equal(slices.Concat(p.Changed, p.Added, p.Removed), left) {
		err = errChangedMeanwhile
	}
	return now, err
}

// size returns about the bytes of a transaction that changes the named rules.
func (p *plan) size(names []string) (size int) {
	for _, name := range names {
		size += opBytes + len(p.written[name])
		if p.keepsPast(name) {
			size += len(meaning(p.from.nodes[name].data))
		}
	}
	return size
}

// keepsPast reports whether a changed rule keeps the one before it, for a rollback. Both must fit into a request.
func (p *plan) keepsPast(name string) bool {
	old := p.from.nodes[name].data
	return p.written[name] != nil && json.Unmarshal(old, new(rule)) == nil && len(meaning(old))+len(p.written[name]) < usualRequest
}

// write changes the named rules in one transaction, unless another client has changed a rule since they were read.
func (c *commit) write(ctx context.Context, before *installed, names []string) error {
	t := transaction{plan: c.plan, before: before, names: names, succession: succession{wholeRules: true}, seesAdditions: true}
	for attempt := 1; ; attempt++ {
		results, err := t.send(ctx, c.c)
		large := c.size(names) > usualRequest
		switch lost := errors.Is(err, sdk.CodeConnectionLoss); {
		case err == nil:
			return nil
		case large && isTooLarge(err):
			return c.tooLarge(names)
		case t.seesAdditions && (errors.Is(err, sdk.CodeUnimplemented) || errors.Is(err, sdk.CodeTooLarge)):
			t.seesAdditions = false // below feature level 3, or with very many spaces
		case t.wholeRules && len(c.Changed) > 0 && mayNeedLevel(err):
			t.wholeRules = false
		case lost || errors.Is(err, sdk.CodeBadVersion) || errors.Is(err, sdk.CodeNodeExists) || errors.Is(err, sdk.CodeNoNode):
			now, readErr := readInstalled(ctx, c.c, before.space)
			switch {
			case readErr != nil:
				return fmt.Errorf("%w, and then: %w", err, readErr)
			case lost && t.isDone(now):
				return nil
			case !now.equal(before):
				return errChangedMeanwhile
			case lost && large && attempt > 1: // a server closes the connection for a request far above its limit
				return c.tooLarge(names)
			case attempt >= maxCommits:
				return err
			}
			// The rules of another space have changed, or the leader. The last attempt ignores the changes of other spaces.
			t.before, t.seesAdditions = now, t.seesAdditions && attempt < maxCommits-1
		default:
			return t.blame(results, err)
		}
	}
}

// isTooLarge reports whether the client or the server may have refused a request for its length.
func isTooLarge(err error) bool {
	refusal, explained := errors.AsType[*sdk.Refusal](err)
	return errors.Is(err, sdk.CodeBadArguments) && (!explained || strings.HasPrefix(refusal.Reason, "the request is too large"))
}

func (c *commit) tooLarge(names []string) error {
	if len(names) == 1 {
		return fmt.Errorf("the rule %s has %d bytes, which is more than the server accepts: raise zookeeper.max_frame", names[0], c.size(names))
	}
	return fmt.Errorf("the change has %d bytes, which is more than the server accepts in one transaction: "+
		"raise zookeeper.max_frame, or add --split to use several", c.size(names))
}

// transaction builds and sends the multi that changes some rules of a plan.
type transaction struct {
	*plan
	succession
	before        *installed
	names         []string
	seesAdditions bool // it also fails if another client has added a rule

	ops []sdk.Op // that send has built
}

func (t *transaction) send(ctx context.Context, c *client.Client) (results []sdk.OpResult, err error) {
	ctx, cancel := whileCompiling(ctx)
	defer cancel()
	err = own.WithACL(rulesRoot, func(acl []sdk.ACL) error {
		if err := t.build(acl); err != nil {
			return err
		}
		results, err = c.Multi(ctx, t.ops...)
		return err
	})
	return results, err
}

// build sets ops: the guards, the deletes, which make room for new rules, and the rest.
func (t *transaction) build(acl []sdk.ACL) (err error) {
	if t.ops = nil; t.seesAdditions {
		t.ops = append(t.ops, sdk.Op{Kind: sdk.OpCheckBelow, Path: rulesRoot, Zxid: t.before.zxid})
	}
	for _, name := range t.before.names() {
		op := sdk.Op{Kind: sdk.OpCheck, Path: t.before.path(name), Version: t.before.nodes[name].stat.Version}
		if t.written[name] == nil && slices.Contains(t.names, name) {
			op.Kind = sdk.OpDelete
		}
		t.ops = append(t.ops, op)
	}
	for _, name := range t.names {
		op := sdk.Op{Kind: sdk.OpCreate, Path: t.before.path(name), Data: t.written[name], ACL: acl}
		if op.Data == nil {
			continue
		}
		if node, exists := t.before.nodes[name]; exists {
			op.Kind, op.ACL, op.Version = sdk.OpSetData, nil, node.stat.Version
		}
		if t.keepsPast(name) {
			if op.Data, err = t.replace(t.before.nodes[name].data, op.Data); err != nil {
				return err
			}
		}
		t.ops = append(t.ops, op)
	}
	return nil
}

// isDone reports whether the rules are as the transaction leaves them.
func (t *transaction) isDone(now *installed) bool {
	return !slices.ContainsFunc(t.names, func(name string) bool {
		return !slices.Equal(meaning(now.nodes[name].data), meaning(t.written[name]))
	})
}

// blame replaces the number of the failed operation in an error by the name of its rule.
func (t *transaction) blame(results []sdk.OpResult, err error) error {
	at := slices.IndexFunc(results, func(r sdk.OpResult) bool { return r.Code != sdk.OK && r.Code != sdk.CodeRuntimeInconsistency })
	if at < 0 || at >= len(t.ops) || t.ops[at].Path == rulesRoot {
		return err
	}
	var cause error = results[at].Code
	if refusal, explained := errors.AsType[*sdk.Refusal](err); explained {
		cause = refusal
	}
	_, name := sdk.SplitPath(t.ops[at].Path)
	return fmt.Errorf("%s: %w", name, cause)
}
