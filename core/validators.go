package core

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/replica/question"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

var _ admit.Cluster = nodes{}

// nodes shows the tree to core/admit.
type nodes struct{ store *store.Store }

// Get implements admit.Nodes: a node, whoever asks.
func (n nodes) Get(path string) sdk.Node {
	return store.Get(n.store, func(s *fsm.State) sdk.Node {
		data, _, stat, ok := s.Tree.Get(path)
		return sdk.Node{Present: ok, Stat: stat, Data: data}
	})
}

// Children implements admit.Nodes: names below a node, whoever asks.
func (n nodes) Children(path string) (names []string, pzxid int64) {
	n.store.View(func(s *fsm.State) {
		stat, _ := s.Tree.Stat(path)
		names, pzxid = s.Tree.Children(path), stat.Pzxid
	})
	return names, pzxid
}

// Allowed implements admit.Nodes.
func (n nodes) Allowed(who []sdk.Identity, op *sdk.Op) sdk.Code {
	at, perm := op.Path, sdk.PermWrite
	if op.Kind != sdk.OpSetData {
		at, perm = admit.RulesRoot, sdk.PermCreate
	}
	return store.Get(n.store, func(s *fsm.State) sdk.Code {
		most, least := s.Accounts.Rights(who, op.Path)
		switch _, acl, _, ok := s.Tree.Get(at); {
		case least&perm&sdk.PermCreate != 0 && !sdk.IsSuper(who): // Apply creates a missing parent
		case !ok && most != 0:
			return sdk.CodeNoNode
		case !s.Accounts.Permits(acl, who, op.Path, perm):
			return sdk.CodeNoAuth
		}
		return sdk.OK
	})
}

// GetWithACL implements admit.Cluster.
func (n nodes) GetWithACL(path string) (node sdk.Node, acl []sdk.ACL) {
	n.store.View(func(s *fsm.State) { node.Data, acl, node.Stat, node.Present = s.Tree.Get(path) })
	return node, acl
}

// HoldsKeys implements admit.KeyNodes.
func (n nodes) HoldsKeys(path string) (holds bool) {
	n.store.View(func(s *fsm.State) {
		for root := range tree.CountedRoots(s.Tree) {
			holds = holds || sdk.Below(path, root)
		}
	})
	return holds
}

// LeaseOf returns the lease to which a node is attached, or 0.
func (n nodes) LeaseOf(path string) (lease int64) {
	n.store.View(func(s *fsm.State) { lease = s.Tree.Holder(path) })
	return lease
}

// KeyRoots returns the roots of the counted subtrees.
func (n nodes) KeyRoots() (roots []string) {
	n.store.View(func(s *fsm.State) {
		for root := range tree.CountedRoots(s.Tree) {
			roots = append(roots, root)
		}
	})
	return roots
}

// ViewAccounts lets core/admit ask the roles.
func (n nodes) ViewAccounts(read func(*accounts.Table)) {
	n.store.View(func(s *fsm.State) { read(s.Accounts) })
}

// Denials lists the last writes that validators refused on this node, oldest first.
func (n *Node) Denials() []sdk.Denial { return n.door.Denials() }

// RulesFor is Rules without the rules and the reasons that a client with these identities may not see.
func (n *Node) RulesFor(who []sdk.Identity) []admit.RuleStatus {
	return n.door.RulesFor(n.logins.complete(who))
}

// Rules lists the rules in force and how they do on this node.
func (n *Node) Rules() []admit.RuleStatus { return n.door.Rules() }

// RuleTotals adds up the counters of all members, for the rules that a client with these identities may see. It also returns
// the members that did not answer.
func (n *Node) RuleTotals(ctx context.Context, who []sdk.Identity) (totals map[string]map[string]int64, missing []string) {
	totals = countsOf(n.RulesFor(who))
	members, silent := askMembers(ctx, denialLister{n.cfg.ID, n.door, n.store, n.log}, question.RuleCounts, totals)
	delete(members, n.cfg.ID)
	for _, rules := range members {
		for name, sums := range totals {
			for counter := range sums {
				sums[counter] += rules[name][counter]
			}
		}
	}
	return totals, slices.Sorted(maps.Keys(silent))
}

// countsOf returns the counters of each rule by their names.
func countsOf(rules []admit.RuleStatus) map[string]map[string]int64 {
	all := map[string]map[string]int64{}
	for _, r := range rules {
		all[r.Name] = map[string]int64{"calls": r.Calls, "denied": r.Denied, "audited": r.Audited, "warned": r.Warned, "failed": r.Failed}
	}
	return all
}

// denialsTimeout limits the wait for the denials of another member.
const denialsTimeout = 2 * time.Second

// denialLister collects the denials of all members. The members trust each other with the reasons, and the one that a
// client asks leaves out what that client may not see.
type denialLister struct {
	id    string
	door  *admit.Door
	store *store.Store
	log   log
}

// ClusterDenials lists the last writes that validators refused on all members. A denial has its reason only if a client with
// these identities wrote it, or may read the nodes that it concerns.
func (n *Node) ClusterDenials(ctx context.Context, who []sdk.Identity) sdk.ClusterDenials {
	if err := n.mayAnswer(ctx, needAccounts); err != nil {
		return sdk.ClusterDenials{Denials: []sdk.Denial{}, Missing: map[string]string{n.cfg.ID: err.Error()}}
	}
	return denialLister{n.cfg.ID, n.door, n.store, n.log}.list(ctx, n.logins.complete(who))
}

// DenialsFor is ClusterDenials for this node alone.
func (n *Node) DenialsFor(who []sdk.Identity) []sdk.Denial {
	list := n.door.Show(n.door.Records(), n.logins.complete(who))
	for i := range list {
		list[i].Member = n.cfg.ID
	}
	return list
}

// answer answers question.Denials.
func (l denialLister) answer(context.Context, []byte) ([]byte, error) {
	return json.Marshal(l.door.Records())
}

// DenialCounts says whose writes the rules in audit mode would have refused on all members. A client sees the same writers
// and reasons as in ClusterDenials.
func (n *Node) DenialCounts(ctx context.Context, who []sdk.Identity) sdk.DenialCounts {
	if err := n.mayAnswer(ctx, needAccounts); err != nil {
		none := n.door.ShowCounts(nil, nil)
		none.Missing[n.cfg.ID] = err.Error()
		return none
	}
	members, missing := askMembers(ctx, denialLister{n.cfg.ID, n.door, n.store, n.log}, question.DenialCounts, n.door.Counts().Snapshot())
	all := n.door.ShowCounts(members, n.logins.complete(who))
	maps.Copy(all.Missing, missing)
	if err := n.leadership.NotServing(); err != nil { // this member may not know all rules and members
		all.Missing[n.cfg.ID] = err.Error()
	}
	return all
}

// answerCounts answers question.DenialCounts.
func (l denialLister) answerCounts(context.Context, []byte) ([]byte, error) {
	return json.Marshal(l.door.Counts().Snapshot())
}

func (l denialLister) list(ctx context.Context, who []sdk.Identity) sdk.ClusterDenials {
	records, missing := askMembers(ctx, l, question.Denials, l.door.Records())
	all := sdk.ClusterDenials{Denials: []sdk.Denial{}, Missing: missing}
	for _, id := range slices.Sorted(maps.Keys(records)) {
		for _, denial := range l.door.Show(records[id], who) {
			denial.Member = id
			all.Denials = append(all.Denials, denial)
		}
	}
	slices.SortStableFunc(all.Denials, func(a, b sdk.Denial) int { return cmp.Compare(a.Time, b.Time) })
	return all
}

// askMembers returns this member's own answer and those of the others, and the cause for each answer that is missing.
func askMembers[T any](ctx context.Context, l denialLister, name question.Name, own T) (answers map[string]T, missing map[string]string) {
	ctx, cancel := context.WithTimeout(ctx, question.Scale(l.log, denialsTimeout))
	defer cancel()
	ids := l.store.OtherMembers(l.id)
	bodies, errs := make([][]byte, len(ids)), make([]error, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() { bodies[i], errs[i] = l.log.Call(ctx, id, name, nil) })
	}
	asking.Wait()
	answers, missing = map[string]T{l.id: own}, map[string]string{}
	for i, id := range ids {
		var answer T
		switch err := cmp.Or(errs[i], json.Unmarshal(bodies[i], &answer)); {
		case err != nil:
			missing[id] = err.Error()
		default:
			answers[id] = answer
		}
	}
	return answers, missing
}

type (
	// ReadinessRequest asks whether all members have compiled some rules. A client sends its Reshape as a reconfig.
	ReadinessRequest = control.ReadinessRequest
	// MemberReadiness is one member's answer to a ReadinessRequest. The reply is a list of them, in JSON.
	MemberReadiness = control.MemberReadiness
)

// The states of a MemberReadiness.
const (
	MemberReady     = control.MemberReady
	MemberCompiling = control.MemberCompiling
	MemberFailed    = control.MemberFailed
	MemberBehind    = control.MemberBehind
	MemberAway      = control.MemberAway
	MemberDown      = control.MemberDown
)

// ruleReadiness finds out which members have compiled some rules.
type ruleReadiness struct {
	id         string
	door       *admit.Door
	store      *store.Store
	peers      question.Transport
	notServing func() error
}

func newRuleReadiness(n *Node) ruleReadiness {
	return ruleReadiness{n.cfg.ID, n.door, n.store, n.log, func() error { return n.leadership.NotServing() }}
}

// handle asks all members at once. It returns none if the client may read none of the rules.
func (r ruleReadiness) handle(ctx context.Context, by sdk.Operator, request ReadinessRequest) []MemberReadiness {
	if request.Describe != nil {
		return []MemberReadiness{r.describe(by.Identities, request.Describe)}
	}
	request.Rules = r.readable(by.Identities, request.Rules)
	if len(request.Rules) == 0 {
		return nil
	}
	others := r.store.OtherMembers(r.id)
	members := make([]MemberReadiness, len(others))
	var asking sync.WaitGroup
	for i, id := range others {
		asking.Go(func() { members[i] = r.ask(ctx, id, request) })
	}
	asking.Wait()
	return append(members, r.local(request))
}

// describe returns the feature level, and the origins of those of the named rules that a client may read.
func (r ruleReadiness) describe(who []sdk.Identity, names []string) MemberReadiness {
	answer := MemberReadiness{Member: r.id}
	answer.Origins, _ = json.Marshal(r.door.Origins(r.readable(who, names))) // texts and numbers cannot fail
	r.store.View(func(s *fsm.State) { answer.Level = s.Level })
	return answer
}

// readable returns those of the named rules that exist, and that a client may read.
func (r ruleReadiness) readable(who []sdk.Identity, names []string) (readable []string) {
	slices.Sort(names)
	r.store.View(func(s *fsm.State) {
		for _, name := range s.Tree.Children(admit.RulesRoot) {
			path := sdk.JoinPath(admit.RulesRoot, name)
			_, acl, _, _ := s.Tree.Get(path)
			_, named := slices.BinarySearch(names, name)
			if named && s.Accounts.Permits(acl, who, path, sdk.PermRead) {
				readable = append(readable, name)
			}
		}
	})
	return readable
}

func (r ruleReadiness) ask(ctx context.Context, id string, request ReadinessRequest) MemberReadiness {
	ctx, cancel := context.WithTimeout(ctx, question.Scale(r.peers, question.Timeout))
	defer cancel()
	body, _ := json.Marshal(request) // texts and a number cannot fail
	member := MemberReadiness{Member: id}
	answer, err := r.peers.Call(ctx, id, question.RulesReady, body)
	if err == nil {
		err = json.Unmarshal(answer, &member)
	}
	switch {
	case err == nil:
	case ctx.Err() != nil, errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		member.State = MemberAway
	default:
		member.State = MemberDown
	}
	return member
}

// answer answers question.RulesReady.
func (r ruleReadiness) answer(_ context.Context, body []byte) ([]byte, error) {
	var request ReadinessRequest
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, err
	}
	return json.Marshal(r.local(request))
}

// local returns the state of this member. It reads the zxid first, so the rules that it then sees are at least as new.
func (r ruleReadiness) local(request ReadinessRequest) MemberReadiness {
	if r.store.Zxid() < request.Zxid {
		if r.notServing() != nil {
			return MemberReadiness{Member: r.id, State: MemberAway}
		}
		return MemberReadiness{Member: r.id, State: MemberBehind}
	}
	rule, err := r.door.Unready(request.Rules)
	switch {
	case err != nil:
		return MemberReadiness{Member: r.id, State: MemberFailed, Rule: rule, Error: err.Error()}
	case rule != "":
		return MemberReadiness{Member: r.id, State: MemberCompiling, Rule: rule}
	}
	return MemberReadiness{Member: r.id, State: MemberReady}
}
