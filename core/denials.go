package core

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/internal/store"
	"github.com/grove-coordination/grove/sdk"
)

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
		case errors.Is(err, question.ErrUnknown):
			missing[id] = "the member runs an earlier release"
		case err != nil:
			missing[id] = err.Error()
		default:
			answers[id] = answer
		}
	}
	return answers, missing
}
