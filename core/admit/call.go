package admit

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/grove-coordination/grove/core/admit/native/expression"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// call is the work of one rule on one write.
type call struct {
	*judgement
	rule  *active
	write sdk.Write
	at    []int // where in the client's write the operations of write stand
	view  view
	sight sight

	// These arrays back write.Ops and at, unless the write is a multi.
	singleOp [1]sdk.WriteOp
	singleAt [1]int

	unloaded error  // why await has failed
	failedOp int    // the first operation of write on which the validator has failed
	trace    string // of that failure

	readsBefore int  // of view.guards, before the validator added to them
	onlyWarns   bool // the validator has accepted the write, and runs the checks that warn
	later       laterReads

	first   int // the operation of write that the validator sees as its first
	remarks []remark
	fills   []filling
}

// await waits until the validator is loaded. A call waits only once.
func (c *call) await(ctx context.Context) error {
	timeout := denyWait
	if c.rule.allowsOnError() {
		timeout = allowWait
	}
	if c.unloaded == nil {
		c.unloaded = c.rule.await(ctx, timeout)
	}
	return c.unloaded
}

// run has the validator judge the write. It returns nil, a *sdk.Rejection, errEarly, or why the validator has failed.
func (c *call) run(ctx context.Context) error {
	if err := c.await(ctx); err != nil {
		return err
	}
	if err := c.prepare(); err != nil {
		return err
	}
	// A write that on_error would accept unchecked does not wait for its turn: a client could flood the queue on purpose.
	wait, err := c.rule.breaker.turn(c.session)
	if err == nil && wait > 0 {
		sleep.For(ctx, wait)
		err = ctx.Err()
	}
	if err != nil && (ctx.Err() != nil || !c.rule.allowsOnError()) {
		return err
	}
	scope := c.set.scopes[c.rule.space]
	if err := scope.take(ctx); err != nil {
		return err
	}
	defer scope.leave()
	began := time.Now()
	hider := c.hideHashes()
	if hider != nil && c.rule.seesIdentities() {
		err = hider.judge(ctx)
	} else {
		err = c.validateAll(ctx)
	}
	switch logger := c.door.cfg.Logger; {
	case c.view.err != nil, ctx.Err() != nil: // that says nothing about the module
	case !failed(err):
		if c.rule.breaker.did() {
			logger.Info("validator is no longer quarantined", "validator", c.rule.Name)
		}
	case c.rule.Mode == Enforce && !c.rule.allowsOnError() && c.mayBeStale(): // the next attempt counts
	case c.rule.breaker.failed(c.session, time.Since(began), err):
		logger.Error("validator is quarantined", "validator", c.rule.Name, "on_error", c.rule.OnError, "error", err)
	}
	return err
}

// failed reports whether an error of run is a failure of the validator.
func failed(err error) bool {
	_, refused := errors.AsType[*sdk.Rejection](err)
	return err != nil && !refused && !errors.Is(err, errEarly)
}

// prepare checks that the rule's author may read the data of the write, and adds what the rule reads.
func (c *call) prepare() (err error) {
	if !sdk.IsSuper(c.rule.author.Who) {
		t := targets{nodes: c.door.nodes, who: c.who, pending: c.pending}
		t.eachACL(c.op, c.at, func(i int, acl []sdk.ACL) {
			if err == nil && !c.sight.allows(tree.TargetOf(part(c.op, c.at[i])), acl) {
				rejection := unreadable(c.write.Ops[i].Path)
				rejection.Op, err = i, rejection
			}
		})
		if t.early {
			return errEarly
		}
	}
	if err != nil {
		c.refusedByACL = true
		return err
	}
	if v, ok := c.rule.validator.(warner); ok {
		c.later.old, c.later.params = v.ReadsOnlyToWarn()
	}
	reads := c.rule.reads()
	old := reads != ReadsNone && !c.later.old
	if c.rule.Module == "" && slices.ContainsFunc(c.write.Ops, setsNoData) {
		old, c.later.old = true, false // such a set passes if the node is empty already
	}
	if reads == ReadsTree {
		c.view.showTree(&c.write, c.op)
	}
	c.read(old, c.rule.Params != "" && !c.later.params)
	return c.view.err
}

// read adds the old nodes and the parameters to the operations of the write.
func (c *call) read(old, params bool) {
	if old {
		c.view.showOld(&c.write, c.op, c.at)
	}
	if params && c.view.err == nil {
		var state sdk.Tree = &c.view
		if !c.ReadsAsLevel7() {
			state = &afterView{before: &c.view, write: c.op, who: c.who}
		}
		c.view.showParams(c.rule.Params, state, &c.write)
	}
}

func setsNoData(op sdk.WriteOp) bool { return op.Kind == sdk.OpSetData && len(op.Data) == 0 && !op.Key }

// validateAll has the validator judge all operations of the write.
func (c *call) validateAll(ctx context.Context) error {
	err := c.validate(ctx, c.write)
	if failed(err) && c.rule.allowsOnError() && len(c.write.Ops) > 1 {
		return c.validateEach(ctx, err)
	}
	return err
}

func (c *call) validate(ctx context.Context, write sdk.Write) error {
	remarks, fills := len(c.remarks), len(c.fills)
	c.readsBefore = c.view.guards.reads
	err := c.rule.counts.measure(ctx, c.rule.validator, write)
	c.noteReads()
	if write.Filling && c.rule.Module != "" && !failed(err) {
		err = nil // its verdict counts when all rules have filled in their defaults
	}
	if c.view.err != nil || failed(err) {
		c.remarks, c.fills = c.remarks[:remarks], c.fills[:fills]
	}
	err = cmp.Or(c.view.err, err)
	if rejection, refused := errors.AsType[*sdk.Rejection](err); refused && c.onlyWarns {
		c.Warn(rejection.Op, rejection.Reason)
		return nil
	}
	return err
}

// validateEach judges each operation alone, after the validator has failed on a multi. So only an operation on which it
// fails can pass unchecked. If it fails on none, the cause was the size of the multi, which the client chooses.
func (c *call) validateEach(ctx context.Context, cause error) (failure error) {
	for i := 0; i < len(c.write.Ops) && ctx.Err() == nil; i++ {
		single := c.write
		single.Ops, c.first = c.write.Ops[i:i+1], i
		err := c.validate(ctx, single)
		if rejection, refused := errors.AsType[*sdk.Rejection](err); refused {
			rejection.Op = i
		}
		switch fault, ok := errors.AsType[notRun](err); {
		case err == nil:
		case !failed(err):
			return err
		case ok && fault.NotRun():
			c.failedOp = i
			return err
		case failure == nil:
			failure, c.failedOp = err, i
		}
	}
	return cmp.Or(ctx.Err(), failure, error(refusal("the transaction is too large for the rule: split it (%v)", cause)))
}

// notRun is the error of a validator that could not be given the write.
type notRun interface {
	error
	NotRun() bool
}

// passesOnError reports whether on_error accepts the write. It does not if the write has kept the module from running.
func (c *call) passesOnError(ctx context.Context, err error) bool {
	fault, ok := errors.AsType[notRun](err)
	return c.rule.allowsOnError() && ctx.Err() == nil && (!ok || !fault.NotRun())
}

// privateACLs returns the ACLs of the nodes whose data a reason can quote, unless everybody may read them.
func (c *call) privateACLs() (acls [][]sdk.ACL, early bool) {
	acls = c.view.private
	t := targets{nodes: c.door.nodes, who: c.who, pending: c.pending}
	t.eachACL(c.op, c.at, func(i int, acl []sdk.ACL) {
		if !mayRead(nil, acl) {
			acls = append(acls, effectiveACL(c.door.roles, acl, tree.TargetOf(part(c.op, c.at[i]))))
		}
	})
	return acls, t.early
}

// maxRecordPaths limits the paths in one record.
const maxRecordPaths = 16

// quotedPaths returns the paths of the nodes whose data or names a reason can quote. Of many it returns the roots of their
// spaces, and "/".
func (c *call) quotedPaths() (paths []string) {
	all := slices.Clip(c.view.shown)
	for _, place := range c.at {
		all = append(all, tree.TargetOf(part(c.op, place)))
	}
	for _, path := range all {
		if len(all) > maxRecordPaths {
			path = cmp.Or(c.set.scopes[c.set.spaces.of(path)].path, "/")
		}
		if path = excerpt(path); !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// instead returns the tree's refusal of a write that the client cannot make, if the rule has read a node that the client may
// not read. The client gets that whatever the rule says, because even a verdict without a reason tells about the node.
func (c *call) instead() (rejection *sdk.Rejection, early bool) {
	if !slices.ContainsFunc(c.view.private, func(acl []sdk.ACL) bool { return !mayRead(c.who, acl) }) &&
		(len(c.set.spaces) == 0 || c.door.mayReadAll(c.who, c.view.shown...)) {
		return nil, false
	}
	t := targets{nodes: c.door.nodes, who: c.who, pending: c.pending}
	rejection = t.firstObstacle(c.door.roles, c.op)
	return rejection, t.early
}

// Unknown names the facts that a scan lacks about a past write. An expression accepts the write if it depends on one.
type Unknown = expression.Unknown

// Unknown tells the expressions what is unknown about the write.
func (c *call) Unknown() Unknown {
	if c.door.cfg.Unknown == nil {
		return Unknown{}
	}
	return *c.door.cfg.Unknown
}
