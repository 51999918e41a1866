package core

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/grove-coordination/grove/core/session"
	"github.com/grove-coordination/grove/core/tree"
	"github.com/grove-coordination/grove/core/txn"
	"github.com/grove-coordination/grove/sdk"
)

// migrationPrefix begins a reconfiguration that asks for a step of a migration, in place of the members. A
// [MigrationRequest] in JSON follows. The first release refuses it as a member that cannot be read.
const migrationPrefix = "migrate="

// MigrationRequest asks for a step of a migration, or how far it is. Only who may change the members may ask.
type MigrationRequest struct {
	Do    string `json:"do"`              // start, status, finish or close
	From  string `json:"from,omitempty"`  // start: addresses of the quorum ports, with commas between them
	Force bool   `json:"force,omitempty"` // finish: also while the ensemble may accept writes, or the cluster may lack some
}

// Reshape is the request as a reconfiguration.
func (r MigrationRequest) Reshape() sdk.Reshape {
	text, err := json.Marshal(r)
	if err != nil {
		panic(err) // it has only texts
	}
	return sdk.Reshape{Members: migrationPrefix + string(text), Version: -1}
}

// MigrationReply is the answer to a MigrationRequest, in JSON.
type MigrationReply struct {
	Error string `json:"error,omitempty"` // why nothing was done
	Lacks bool   `json:"lacks,omitempty"` // the reason will not pass: the ensemble has stopped, and has writes that the cluster may lack

	Phase    string      `json:"phase"` // none, copying, following, stopped, finishing, serving or closed
	From     string      `json:"from,omitempty"`
	Zxid     int64       `json:"zxid"` // the last transaction that the cluster has
	Nodes    int64       `json:"nodes"`
	Sessions int         `json:"sessions"`
	Link     *LinkStatus `json:"link,omitempty"` // with the ensemble, while the cluster follows it
	Left     []Left      `json:"left,omitempty"` // what does not carry over
}

// String is the phase in one word.
func (p phase) String() string {
	return [...]string{"none", "copying", "following", "stopped", "finishing", "serving", "closed"}[p]
}

// migrationIn is the step of a migration that an operation asks for.
func migrationIn(op *sdk.Op) (MigrationRequest, bool) {
	if op.Kind != sdk.OpReconfig || op.Members == nil {
		return MigrationRequest{}, false
	}
	var r MigrationRequest // allocated here, and not for every write
	text, ok := strings.CutPrefix(op.Members.Members, migrationPrefix)
	ok = ok && json.Unmarshal([]byte(text), &r) == nil
	return r, ok
}

// stepTime is how long a step may take to be applied on this node.
const stepTime = 10 * time.Second

// answerMigration does what a request asks for, and tells how far the migration is then. The session ends with the answer:
// it may belong to data that are replaced.
func (n *Node) answerMigration(ctx context.Context, who []sdk.Identity, r MigrationRequest) session.Verdict {
	if !n.mayReconfigure(who) {
		return session.Verdict{Refusal: &sdk.Rejection{Op: -1, Code: sdk.CodeNoAuth, Reason: "this needs the permission WRITE on " + membersPath}}
	}
	err := n.doStep(ctx, r)
	reply := n.migrationStatus(ctx)
	if err != nil {
		reply.Error, reply.Lacks = err.Error(), errors.Is(err, errLacks)
	}
	text, err := json.Marshal(reply)
	if err != nil {
		return session.Verdict{Refusal: &sdk.Rejection{Op: -1, Code: sdk.CodeSystemError, Reason: err.Error()}}
	}
	return session.Verdict{Last: &sdk.Message{Zxid: n.lastZxid(), Result: sdk.Result{Data: text}}}
}

func (n *Node) doStep(ctx context.Context, r MigrationRequest) error {
	switch r.Do {
	case "status":
		return nil
	case "start":
		return n.startMigration(ctx, r.From)
	case "finish":
		return n.finishMigration(ctx, r.Force)
	case "close":
		return n.closeMigration(ctx)
	}
	return fmt.Errorf("a migration has no step %q", r.Do)
}

func (n *Node) migrationNow() migration {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.migration
}

// ask proposes a step, and waits until it has been applied here and the phase is as wanted.
func (n *Node) askStep(ctx context.Context, f txn.Foreign, done func(migration) bool) error {
	record := txn.Append(nil, &txn.Txn{Kind: txn.Migrate, Origin: n.cfg.ID, Foreign: &f})
	if err := n.propose(ctx, record); err != nil {
		return err
	}
	if !until(ctx, stepTime, func() bool { return done(n.migrationNow()) }) {
		return errors.New("the cluster has not done it in time: check 'grove migrate status'")
	}
	return nil
}

// maxFrom is how long the addresses of an ensemble may be, in bytes.
const maxFrom = 4 << 10

func (n *Node) startMigration(ctx context.Context, from string) error {
	switch {
	case n.cfg.Ensemble == nil:
		return errors.New("this server cannot connect to a ZooKeeper ensemble")
	case len(from) > maxFrom:
		return fmt.Errorf("the addresses have %d bytes, and the limit is %d", len(from), maxFrom)
	}
	if err := n.mayStart(); err != nil {
		return err
	}
	switch leader, err := n.cfg.Ensemble.Leader(ctx, from); {
	case err != nil:
		return err
	case leader == "":
		return fmt.Errorf("none of %s leads an ensemble: give the quorum ports, which are the first ports in the lines server.N of zoo.cfg", from)
	}
	before := n.migrationNow().place >> 32
	return n.askStep(ctx, txn.Foreign{Step: txn.StepStart, From: from}, func(m migration) bool { return m.place>>32 > before })
}

func (n *Node) mayStart() error {
	n.mu.RLock()
	defer n.mu.RUnlock()
	switch m := &n.migration; {
	case n.level < 2:
		return errors.New("some members may run an older release: 'grove member upgrade' comes first")
	case m.phase > phaseFinishing:
		return errors.New("this cluster has finished a migration: begin another one with a new cluster")
	case m.phase == phaseNone && !n.empty():
		return fmt.Errorf("this cluster has %d nodes of its own: a migration replaces all data, so it needs a new, empty cluster",
			n.tree.Len()-tree.New().Len())
	}
	return nil
}

func (n *Node) finishMigration(ctx context.Context, force bool) error {
	m := n.migrationNow()
	switch {
	case m.phase > phaseFinishing:
		return nil
	case m.phase == phaseNone:
		return errors.New("there is no migration: 'grove migrate start' begins one")
	case m.phase == phaseCopying:
		return errors.New("this cluster has no complete copy of the ensemble yet")
	}
	if !force {
		if link := n.linkNow(ctx); link != nil && link.Lacks != "" {
			return fmt.Errorf("this cluster lacks writes of the ensemble, which has to run until the cluster has them: %s", link.Lacks)
		}
		if err := n.mayFinish(ctx, &m); err != nil {
			return err
		}
		if !n.knowsEnd(ctx) {
			return errLacks
		}
	}
	f := txn.Foreign{Step: txn.StepFinish}
	if force {
		f.Step = txn.StepForce
	}
	return n.askStep(ctx, f, func(m migration) bool { return !m.phase.follows() })
}

// stoppedTime is how long the leader may take to find out that the ensemble has stopped, and to tell the cluster.
const stoppedTime = 3 * time.Second

// knowsEnd reports whether the cluster has all that a stopped ensemble had committed, when the leader has found that out.
func (n *Node) knowsEnd(ctx context.Context) (knows bool) {
	until(ctx, stoppedTime, func() bool {
		link := n.linkNow(ctx)
		m := n.migrationNow()
		knows = m.phase > phaseFollowing
		return knows || link != nil && link.Leader == "" && link.Problem != "" && m.place >= link.Place
	})
	return knows
}

var errLacks = errors.New("the ensemble has stopped, and this cluster may lack its last writes: start the ensemble again until " +
	"'grove migrate status' names its leader, and then stop that server last")

// mayFinish returns an error if the ensemble accepts writes, or may do so again without help.
func (n *Node) mayFinish(ctx context.Context, m *migration) error {
	switch leader, err := n.cfg.Ensemble.Leader(ctx, m.from); {
	case err != nil:
		return fmt.Errorf("the ensemble may still accept writes: %w", err)
	case leader != "":
		return fmt.Errorf("%s leads the ensemble, which still accepts writes: stop all its servers, this one last", leader)
	case m.voters == "":
		return nil
	}
	running, all, err := n.cfg.Ensemble.Running(ctx, m.voters)
	if 2*running <= all {
		return nil
	}
	if err != nil {
		return fmt.Errorf("the ensemble may still accept writes: %w", err)
	}
	return fmt.Errorf("%d of %d voting servers of the ensemble run, and can elect a leader that accepts writes: stop them first", running, all)
}

func (n *Node) closeMigration(ctx context.Context) error {
	switch m := n.migrationNow(); {
	case m.phase == phaseClosed:
		return nil
	case m.phase != phaseServing:
		return errors.New("there is no finished migration to close")
	}
	return n.askStep(ctx, txn.Foreign{Step: txn.StepClose}, func(m migration) bool { return m.phase == phaseClosed })
}

// migrationStatus tells how far the migration is.
func (n *Node) migrationStatus(ctx context.Context) MigrationReply {
	n.mu.RLock()
	r := MigrationReply{
		Phase: n.migration.phase.String(), From: n.migration.from,
		Zxid: n.zxid, Nodes: n.tree.Len(), Sessions: n.sessions.Len(),
	}
	follows, copying := n.migration.phase.follows(), n.migration.phase == phaseCopying
	n.mu.RUnlock()
	if follows {
		r.Link = n.linkNow(ctx)
	}
	if follows && !copying {
		r.Left = n.left(ctx)
	}
	return r
}

// linkNow asks the leader how it is connected with the ensemble.
func (n *Node) linkNow(ctx context.Context) *LinkStatus {
	text := n.linkText()
	if leader := n.log.Status().Leader; text == "" && leader != "" {
		text, _ = n.log.Ask(ctx, leader, string([]byte{askLink}), askTime) // without an answer, the status has no link
	}
	s := new(LinkStatus)
	if json.Unmarshal([]byte(text), s) != nil {
		return nil
	}
	return s
}
