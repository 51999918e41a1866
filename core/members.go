package core

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/membership"
	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// membersPath is where clients read who the members are.
const membersPath = "/zookeeper/config"

// Members implements replica.Machine: from this place in the log on, these are the members.
func (n machine) Members(standing []cluster.Member) {
	n.mu.Lock()
	defer n.mu.Unlock()
	members := make([]sdk.Member, len(standing))
	for i, s := range standing {
		members[i] = sdk.Member{ID: s.ID, Addr: s.Addr, Observer: s.Observer}
	}
	was := n.isMember()
	if !n.roster.Enrol(members) {
		return
	}
	if was && !n.isMember() {
		n.wasRemoved.Store(true)
	}
	if n.level >= 2 {
		n.continueAbove(0) // this may be the first change after a restore, and comes before the term of the next leader
	}
	n.tellMembers()
}

// applyAnnounce notes where clients reach a member. An empty address withdraws what the member has announced before; at
// feature level 1 it counts as an address, because the first release reads it so.
func (n *Node) applyAnnounce(t *txn.Txn) {
	news := false
	if t.Clients == "" && n.level >= 2 {
		news = n.roster.Withdraw(t.Origin)
	} else {
		news = n.roster.Reach(t.Origin, t.Clients)
	}
	if news {
		n.tellMembers()
	}
}

// tellMembers writes the members into their node, in a transaction of its own. Those that a cluster begins with are no
// change: the tree has them at zxid 0, when nothing has happened yet. While the cluster follows an ensemble, all zxids are
// those of the ensemble. During a reconfiguration nothing is written (hold.go).
func (n *Node) tellMembers() {
	if n.held > n.steady {
		return
	}
	begins := n.state.time == 0 || n.migration.phase.follows()
	if !begins {
		n.zxid++
	}
	text := n.roster.Text(n.zxid)
	op := sdk.Op{Kind: sdk.OpSetData, Path: membersPath, Data: []byte(text), Version: sdk.AnyVersion}
	_, code, effects := n.tree.Write(n.stamp(), tree.Actor{Identities: superuser}, &op, n.effects[:0])
	if code != sdk.OK {
		panic(fmt.Sprintf("members cannot be written to %s: %v", membersPath, code))
	}
	if n.level >= 2 {
		n.tree.Unversion(membersPath, effects)
	}
	if !begins {
		n.publish(tree.Actor{}, effects)
	}
	n.effects = effects
}

// applyInvite notes the members that get their votes when they have the log, and what the reconfiguration says of them
// beside that.
func (n *Node) applyInvite(change *sdk.Reshape) {
	noted := n.roster.Note(change)
	if invited := n.roster.Invite(change); noted || invited {
		n.tellMembers()
	}
}

// nudge has keepTime announce this node now, and not at the next tick.
func (n *Node) nudge() {
	select {
	case n.nudged <- struct{}{}:
	default:
	}
}

// announce tells the cluster where clients reach this node, until the cluster knows. A node without such an address
// withdraws the one that it announced before: the first release announced its listener when none was configured.
func (n *Node) announce() {
	if n.notServing() != nil || !n.unannounced() {
		return
	}
	t := txn.Txn{Kind: txn.Announce, Origin: n.cfg.ID, Clients: n.cfg.Clients}
	_ = n.log.Propose(txn.Append(nil, &t)) // if it is lost, the next tick tries again
}

// isMember reports whether the member list has this node. The caller holds the state.
func (n *Node) isMember() bool {
	return slices.ContainsFunc(n.roster.Members(), func(m sdk.Member) bool { return m.ID == n.cfg.ID })
}

func (n *Node) unannounced() bool {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if !n.isMember() {
		return false
	}
	announced, ok := n.roster.Announced(n.cfg.ID)
	if n.cfg.Clients == "" {
		return ok && (announced != "" || n.level >= 2)
	}
	return announced != n.cfg.Clients
}

// reconfigure does what a reconfiguration asks for, before its record is proposed: by the time that is applied, the
// members are told. This node does one at a time; what others do meanwhile is noticed by the log.
func (n *Node) reconfigure(ctx context.Context, id int64, who []sdk.Identity, op *sdk.Op) session.Verdict {
	verdict, err := n.tryReconfigure(ctx, id, who, op.Members)
	if err == nil {
		return verdict
	}
	code := codeOf(err)
	n.cfg.Logger.Warn("reconfiguration refused", "room", "core", "code", code, "reason", err)
	return session.Verdict{Refusal: &sdk.Rejection{Op: -1, Code: code, Reason: err.Error()}}
}

func (n *Node) tryReconfigure(ctx context.Context, id int64, who []sdk.Identity, change *sdk.Reshape) (verdict session.Verdict, err error) {
	if level, ok := levelIn(change); ok {
		return verdict, n.raise(ctx, who, level)
	}
	if n.cfg.FixedMembers {
		return verdict, fmt.Errorf("%w by configuration", sdk.CodeReconfigDisabled)
	}
	if !n.reconfiguring.TryLock() {
		return verdict, sdk.CodeReconfigInProgress
	}
	defer n.reconfiguring.Unlock()
	until(ctx, 2*holdTime, func() bool { return !n.isHeld() }) // by another node
	r, err := n.planFor(who, change)
	if err != nil {
		return verdict, err
	}
	r.session = id
	if r.level >= 2 {
		change.Version = r.version
	}
	n.cfg.Logger.Info("reconfiguration starts", "room", "core", "add", r.plan.Add, "move", r.plan.Move, "promote", r.plan.Promote, "remove", r.plan.Remove)
	r.chooseInvited(ctx)
	r.hold(ctx)
	if err := r.carryOut(ctx); err != nil || !r.removesLeaderOrSelf() {
		r.endHold(ctx, err)
		return verdict, err
	}
	return r.finishRemoval(ctx), nil
}

// planFor checks a reconfiguration in ZooKeeper's order: version, text, permission.
func (n *Node) planFor(who []sdk.Identity, change *sdk.Reshape) (*reconfiguration, error) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	now := n.log.Status() // first: it is never newer than what the plan is made of
	_, acl, stat, _ := n.tree.Get(membersPath)
	if change.Version != -1 && change.Version != stat.Mzxid {
		return nil, fmt.Errorf("%w: the request is for version %x of the member list, which has version %x", sdk.CodeBadVersion, change.Version, stat.Mzxid)
	}
	plan, err := n.roster.Plan(change)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w: %w", sdk.CodeBadArguments, err)
	case !tree.Permits(acl, who, sdk.PermWrite):
		return nil, fmt.Errorf("%w: this needs the permission WRITE on %s", sdk.CodeNoAuth, membersPath)
	case now.MembersIndex == 0:
		return nil, fmt.Errorf("%w: this server does not know the members of the cluster yet: try again", sdk.CodeSystemError)
	}
	return &reconfiguration{node: n, plan: plan, change: change, level: n.level, version: stat.Mzxid, after: now.MembersIndex}, nil
}

func codeOf(err error) sdk.Code {
	code, said := errors.AsType[sdk.Code](err)
	switch {
	case said:
		return code
	case errors.Is(err, errNotCaughtUp), errors.Is(err, errAbsent), errors.Is(err, membership.ErrNoMajority):
		return sdk.CodeNewConfigNoQuorum
	case errors.Is(err, membership.ErrChanged):
		return sdk.CodeBadVersion
	case errors.Is(err, membership.ErrRefused):
		return sdk.CodeBadArguments
	}
	return sdk.CodeSystemError
}

// reconfigured is the reply to a reconfiguration: the members as they are now, with what it says of them beside their
// address. One that has changed nothing writes them anew, as in ZooKeeper, so that watches on them fire: then their node is
// still that on which the reconfiguration was planned.
func (n *Node) reconfigured(change *sdk.Reshape) sdk.Message {
	n.held = 0
	stat, _ := n.tree.Stat(membersPath)
	if n.roster.Note(change) || n.level >= 2 && (stat.Mzxid == change.Version || n.isOutdated()) {
		n.tellMembers()
	}
	return sdk.Message{Zxid: n.zxid, Result: n.membersNow()}
}

func (n *Node) membersNow() sdk.Result {
	data, _, stat, _ := n.tree.Get(membersPath)
	return sdk.Result{Data: data, Stat: stat}
}
