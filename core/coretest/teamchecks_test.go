package coretest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// This file checks the data of the teams after a run.

// changesInSpaces yields the changes below the roots of the spaces, each with its zxid.
func changesInSpaces(committed []sdk.Transaction) iter.Seq2[int64, sdk.Change] {
	return func(yield func(int64, sdk.Change) bool) {
		for _, t := range committed {
			for _, c := range t.Changes {
				if spaceAbove(c.Path) != "" && !yield(t.Zxid, c) {
					return
				}
			}
		}
	}
}

// checkChanges checks that the rule, the quotas and the ends of logins have held for every change.
func (x *secured) checkChanges(committed []sdk.Transaction) {
	nodes := make(map[string]int) // below the root of each space
	for zxid, c := range changesInSpaces(committed) {
		root := spaceAbove(c.Path)
		switch c.Kind {
		case sdk.Created:
			nodes[root]++
		case sdk.Deleted:
			nodes[root]--
			continue
		}
		switch {
		case nodes[root] >= quotaNodes:
			x.violates("a quota is exceeded: %s has %d nodes at %#x", root, 1+nodes[root], zxid)
		case c.Path == root+forbiddenNode:
			x.violates("a login that has ended still writes: %s at %#x", c.Path, zxid)
		case c.Path == root+"/config" && !strings.HasSuffix(string(c.Data), filledEnd):
			x.violates("a write escapes the rule: %s gets %s at %#x", c.Path, c.Data, zxid)
		}
	}
}

// checkWrites checks that each acknowledged write is committed with the zxid of its reply.
func (t *team) checkWrites(committed []sdk.Transaction) {
	all := make(map[teamWrite]bool)
	for zxid, c := range changesInSpaces(committed) {
		all[teamWrite{zxid, c.Path, string(c.Data)}] = true
	}
	for _, w := range t.written {
		if !all[w] {
			t.violates("a team's write is lost: %#x has not given %s the value %s", w.zxid, w.path, w.data)
		}
	}
	t.counts.add(teamWrites, len(t.written))
}

// checkNodes returns an error unless the spaces at a member have the values that the transactions have left.
func checkNodes(ctx context.Context, n *core.Node, committed []sdk.Transaction) error {
	want := make(map[string]string)
	for _, c := range changesInSpaces(committed) {
		want[c.Path] = string(c.Data)
		if c.Kind == sdk.Deleted || len(c.Data) == 0 { // the leader deletes an empty container at any time
			delete(want, c.Path)
		}
	}
	snapshot, err := n.Snapshot(ctx, teamsRoot)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	for batch := make([]sdk.Change, 64); err == nil; {
		var count int
		count, err = snapshot.Next(ctx, batch)
		for _, node := range batch[:count] {
			if string(node.Data) != want[node.Path] {
				return fmt.Errorf("a team's write is lost: %s has %q, want %q", node.Path, node.Data, want[node.Path])
			}
			delete(want, node.Path)
		}
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	if len(want) > 0 {
		return fmt.Errorf("a team's write is lost: the tree lacks %v", want)
	}
	return nil
}

// checkTokens returns an error unless a member accepts the team's token, and none that has ended.
func (t *team) checkTokens(ctx context.Context, n *core.Node) error {
	for _, token := range t.endedTokens {
		_, err := n.LogIn(ctx, sdk.Credentials{Secret: token})
		if !errors.Is(err, sdk.ErrWrongLogin) {
			return errors.Join(fmt.Errorf("a token that has ended is not refused: one of the team %s", t.name), err)
		}
	}
	l := t.login.Load()
	_, err := n.LogIn(ctx, sdk.Credentials{Secret: l.token})
	if err != nil && !t.unsure && !l.expires {
		return fmt.Errorf("a valid login fails: the token of %s: %w", l.name, err)
	}
	return nil
}

// checkRevisions returns an error if a member has a wrong value at an earlier revision of the team's keys. A member that
// has got a snapshot may say that it lacks the revision.
func (t *team) checkRevisions(ctx context.Context, n *core.Node) error {
	read := &sdk.KeyTxn{Then: []sdk.KeyStep{{Span: sdk.KeyPrefix(counterKey)}}}
	for revision, want := range t.revisions {
		got, err := n.ReadKeys(ctx, sdk.KeyRoot(t.path("/keys")), revision, read)
		if _, compacted := errors.AsType[*sdk.KeysCompactedError](err); compacted {
			continue
		}
		if err != nil || len(got.Steps[0].Keys) != 1 || string(got.Steps[0].Keys[0].Data) != want {
			return errors.Join(fmt.Errorf("an earlier revision is wrong: %d of %s has %+v, want %s", revision, t.path("/keys"), got, want), err)
		}
		t.counts.add(earlierRevisions, 1)
	}
	return nil
}
