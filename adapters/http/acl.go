package http

import (
	"github.com/grove-coordination/grove/adapters/internal/jsonop"
	"github.com/grove-coordination/grove/sdk"
)

func (n nodes) getACL(c *call, path string) (any, error) {
	m, err := c.do(sdk.Op{Kind: sdk.OpGetACL, Path: path})
	if err != nil {
		return nil, err
	}
	return struct {
		Path string         `json:"path"`
		ACL  []jsonop.Entry `json:"acl"`
		Stat stat           `json:"stat"`
	}{path, jsonop.Entries(m.Result.ACL), statOf(&m.Result.Stat)}, nil
}

// permissions is the body of a request that replaces the ACL of a node.
type permissions struct {
	Path    string         `json:"path"`
	ACL     []jsonop.Entry `json:"acl"`
	Version *int32         `json:"version"` // of the ACL, which the Stat calls aversion; none or -1: any
}

func (n nodes) setACL(c *call, p *permissions) (any, error) {
	acl, err := jsonop.ParseACL(p.ACL)
	if err != nil {
		return nil, err
	}
	op := sdk.Op{Kind: sdk.OpSetACL, Path: p.Path, ACL: acl, Version: sdk.AnyVersion}
	if p.Version != nil {
		op.Version = *p.Version
	}
	if err := validPath(p.Path); err != nil {
		return nil, err
	}
	return put(c, op)
}
