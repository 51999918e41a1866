package core

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"sync"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/internal/control"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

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
	MemberOlder     = control.MemberOlder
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
	case errors.Is(err, question.ErrUnknown):
		member.State = MemberOlder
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
