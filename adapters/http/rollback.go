package http

import "github.com/grove-coordination/grove/sdk/history"

// restoring is the body of a request that restores the data of an earlier version.
type restoring struct {
	Path string `json:"path"`
	To   *int32 `json:"to"`
}

// rolledBack is the answer to a rollback.
type rolledBack struct {
	written
	Open []string `json:"open,omitempty"` // the recreated nodes that every client can change
}

// rollBack writes the data of an earlier version as a new one. If another client changes the node at the same time, nothing
// is changed. A deleted node is created again, with its missing parents.
func (c *call) rollBack() (any, error) {
	var r restoring
	if err := c.parameters(); err != nil {
		return nil, err
	}
	if err := c.decode(&r); err != nil {
		return nil, err
	}
	if err := validPath(r.Path); err != nil {
		return nil, err
	}
	if r.To == nil || *r.To < 0 {
		return nil, bad("to is missing: the version to restore, such as 3")
	}
	restored, err := history.Restore(c.ctx, historyClient{c}, r.Path, *r.To)
	if err != nil {
		return nil, historyFailure(err, r.Path)
	}
	stat := statOf(&restored.Stat)
	return &rolledBack{written{Path: r.Path, Zxid: restored.Stat.Mzxid, Stat: &stat}, restored.Open}, nil
}
