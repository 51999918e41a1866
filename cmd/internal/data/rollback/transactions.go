package rollback

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/cmd/internal/data/dirimport"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/history"
)

// MaxListed is the highest limit of [Transactions].
const MaxListed = core.MaxListed

// deniedError has the server's words for a missing permission.
type deniedError string

func (e deniedError) Error() string { return string(e) }
func (deniedError) Unwrap() error   { return sdk.CodeNoAuth }

// Listing holds the last transactions of a subtree.
type Listing struct {
	core.ChangedReply
	Truncated bool // the subtree is older than the change log, whose first transactions the listing has
}

// askChanged searches the member's change log. Parents come first in the nodes of the reply.
func askChanged(ctx context.Context, c dirimport.Session, request core.ChangedRequest) (reply core.ChangedReply, err error) {
	if request.Until != 0 && request.After >= request.Until {
		return reply, errors.New("the point must be earlier than the transaction")
	}
	var text string
	err = timeout.Step(ctx, func(ctx context.Context) error {
		return retry.IfLost(ctx, func() (err error) {
			if err = c.Sync(ctx, request.Path); err == nil {
				text, _, err = c.Reconfig(ctx, request.Reshape())
			}
			return err
		})
	})
	if err == nil {
		err = json.Unmarshal([]byte(text), &reply)
	}
	switch {
	case err != nil:
	case reply.Denied:
		err = deniedError(reply.Error)
	case reply.Error != "":
		err = errors.New(reply.Error)
	case request.Until != 0 && reply.Until != request.Until:
		err = errors.New("this member cannot search single transactions; upgrade it")
	case request.Until != 0 && request.Transactions == 0 && len(reply.Nodes) == 0:
		err = fmt.Errorf("the transaction %#x has not created, set or deleted a persistent node there; 'grove history --recursive' lists the transactions",
			request.Until)
	}
	slices.SortFunc(reply.Nodes, func(a, b core.ChangedNode) int { return subtree.ComparePaths(a.Path, b.Path) })
	return reply, err
}

// Transactions lists the last transactions of a subtree up to a zxid, or up to the present for 0. The history supplies the
// writers, so a transaction has none if the history has dropped its changes.
func Transactions(ctx context.Context, c dirimport.Session, root string, until int64, limit int) (reply Listing, err error) {
	defer timeout.Pause(ctx)()
	if _, err := dirimport.Open(ctx, c, nil); err != nil {
		return reply, err
	}
	reply.ChangedReply, err = askChanged(ctx, c, core.ChangedRequest{Path: root, Until: until, Transactions: limit})
	if err != nil {
		return reply, err
	}
	err = timeout.Step(ctx, func(ctx context.Context) error {
		stat, exists, err := c.Exists(ctx, root)
		if err == nil && !exists && len(reply.Transactions) == 0 {
			err = fmt.Errorf("%s: %w", root, sdk.CodeNoNode)
		}
		reply.Truncated = exists && !reply.More && stat.Czxid <= reply.After
		return err
	})
	if err != nil {
		return reply, err
	}
	const triedNodes = 3
	writers, isRead := make(map[int64][]string), make(map[string]bool)
	isUnlisted := func(c history.Change) bool { return c.Zxid < reply.Transactions[0].Zxid }
	for i := range reply.Transactions {
		t := &reply.Transactions[i]
		for _, change := range t.Changes[:min(len(t.Changes), triedNodes)] {
			if _, known := writers[t.Zxid]; known || isRead[change.Path] {
				continue
			}
			isRead[change.Path] = true
			err := timeout.Step(ctx, func(ctx context.Context) error {
				changes, err := history.ChangesBackTo(ctx, c, change.Path, isUnlisted)
				for _, c := range changes {
					if c.Who != nil {
						writers[c.Zxid] = c.Who
					}
				}
				return err
			})
			if err != nil && !errors.Is(err, history.ErrNoHistory) && !errors.Is(err, sdk.CodeNoAuth) {
				return reply, err
			}
		}
	}
	for i := range reply.Transactions {
		reply.Transactions[i].Who = append([]string{}, writers[reply.Transactions[i].Zxid]...)
	}
	return reply, nil
}
