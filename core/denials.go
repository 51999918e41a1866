package core

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/core/internal/fsm"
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

func (l denialLister) list(ctx context.Context, who []sdk.Identity) sdk.ClusterDenials {
	ids := []string{l.id}
	for _, member := range store.Get(l.store, func(s *fsm.State) []sdk.Member { return s.Roster.Members() }) {
		if member.ID != l.id {
			ids = append(ids, member.ID)
		}
	}
	records, errs := make([][]admit.Record, len(ids)), make([]error, len(ids))
	var asking sync.WaitGroup
	for i, id := range ids {
		asking.Go(func() { records[i], errs[i] = l.ask(ctx, id) })
	}
	asking.Wait()
	all := sdk.ClusterDenials{Denials: []sdk.Denial{}, Missing: map[string]string{}}
	for i, id := range ids {
		if errs[i] != nil {
			all.Missing[id] = errs[i].Error()
		}
		for _, denial := range l.door.Show(records[i], who) {
			denial.Member = id
			all.Denials = append(all.Denials, denial)
		}
	}
	slices.SortStableFunc(all.Denials, func(a, b sdk.Denial) int { return cmp.Compare(a.Time, b.Time) })
	return all
}

func (l denialLister) ask(ctx context.Context, id string) (records []admit.Record, err error) {
	if id == l.id {
		return l.door.Records(), nil
	}
	ctx, cancel := context.WithTimeout(ctx, question.Scale(l.log, denialsTimeout))
	defer cancel()
	answer, err := l.log.Call(ctx, id, question.Denials, nil)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(answer, &records)
	return records, err
}
