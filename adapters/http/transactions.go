package http

import (
	"context"
	"fmt"
	"math"

	"github.com/grove-coordination/grove/adapters/internal/jsonop"
)

// Transactions lists the last transactions of a subtree, the oldest first.
type Transactions struct {
	Transactions []Transaction `json:"transactions"`
	More         bool          `json:"more"`      // there are earlier transactions
	Truncated    bool          `json:"truncated"` // the change log has dropped the earlier transactions
	Hidden       bool          `json:"hidden"`    // the list lacks changes that the caller may not read
}

// Transaction says who has changed which nodes of a subtree.
type Transaction struct {
	Zxid    int64        `json:"zxid"`
	Time    int64        `json:"time"`
	Who     []string     `json:"who"`
	Changes []NodeChange `json:"changes"`
	Omitted int          `json:"omitted,omitempty"` // the number of further changes
	Note
}

// NodeChange is an element of a Transaction.
type NodeChange struct {
	Kind string `json:"kind"`
	Path string `json:"path"`
}

// Reverting is the body of a request that undoes transactions of a subtree, as the flags --revert and --to of 'grove
// rollback' choose them.
type Reverting struct {
	Path    string `json:"path"`
	Zxid    Zxid   `json:"zxid"`    // the last transaction to undo; 0 for all up to now
	To      Zxid   `json:"to"`      // the last transaction that stays; 0 to undo only Zxid
	Partial bool   `json:"partial"` // otherwise nothing is written if the Plan has a LeftOut
	PlanOptions
}

// Zxid is a zxid in the body of a request: a number, or a string as the commands print it.
type Zxid int64

// UnmarshalJSON implements json.Unmarshaler.
func (z *Zxid) UnmarshalJSON(text []byte) error {
	if string(text) == "null" {
		return nil
	}
	zxid, err := jsonop.Zxid(text).Parse()
	if err != nil {
		return fmt.Errorf(`%.40s is not a zxid, such as 47 or "0x2f"`, text)
	}
	*z = Zxid(zxid)
	return nil
}

// LeftOut describes the changes outside a subtree, which a revert of the subtree does not undo.
type LeftOut struct {
	Changes []NodeChange `json:"changes"`           // the first changes that the caller may read
	Omitted int          `json:"omitted,omitempty"` // the number of further readable changes
	Hidden  bool         `json:"hidden,omitempty"`  // there are changes that the caller may not read
	Root    string       `json:"root,omitempty"`    // a revert of this subtree undoes the whole transaction
}

func (s subtrees) listTransactions(c *call, path string) (any, error) {
	before, err := c.query.number("before", 1, 2, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	limit, err := c.query.number("limit", 20, 1, 100)
	if err != nil {
		return nil, err
	}
	return s.subtreeTask(c, true, func(ctx context.Context, caller Caller) (any, error) {
		return s.work.Transactions(ctx, caller, path, before-1, int(limit))
	})
}

func (s subtrees) getTransaction(c *call, path string) (any, error) {
	zxid, err := c.query.number("zxid", 0, 2, math.MaxInt64)
	if err != nil {
		return nil, err
	} else if zxid == 0 {
		return nil, bad("the parameter zxid is missing; /v1/transactions lists the transactions")
	}
	return s.subtreeTask(c, true, func(ctx context.Context, caller Caller) (any, error) {
		steps, err := s.work.Transaction(ctx, caller, path, zxid)
		return map[string]any{"steps": steps}, err
	})
}

func (s subtrees) revert(c *call, wanted *Reverting) (any, error) {
	if err := validPath(wanted.Path); err != nil {
		return nil, err
	}
	if min(wanted.Zxid, wanted.To) < 0 || max(wanted.Zxid, wanted.To) <= 1 {
		return nil, bad("zxid or to is missing; /v1/transactions lists the transactions")
	}
	return s.subtreeTask(c, wanted.DryRun, func(ctx context.Context, caller Caller) (any, error) {
		return s.work.Revert(ctx, caller, wanted)
	})
}
