package http

import "github.com/grove-coordination/grove/sdk"

func (c *call) getACL() (any, error) {
	if err := c.parameters("path", "sync"); err != nil {
		return nil, err
	}
	path, err := c.path()
	if err != nil {
		return nil, err
	}
	m, err := c.do(sdk.Op{Kind: sdk.OpGetACL, Path: path})
	if err != nil {
		return nil, err
	}
	return struct {
		Path string  `json:"path"`
		ACL  []entry `json:"acl"`
		Stat stat    `json:"stat"`
	}{path, entriesOf(m.Result.ACL), statOf(&m.Result.Stat)}, nil
}

// permissions is the body of a request that replaces the ACL of a node.
type permissions struct {
	Path    string  `json:"path"`
	ACL     []entry `json:"acl"`
	Version *int32  `json:"version"` // of the ACL, which the Stat calls aversion; none or -1: any
}

func (c *call) setACL() (any, error) {
	var p permissions
	if err := c.body(&p); err != nil {
		return nil, err
	}
	acl, err := aclOf(p.ACL)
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
	return c.put(op)
}
