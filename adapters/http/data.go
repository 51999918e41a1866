package http

import (
	"strconv"

	"github.com/grove-coordination/grove/sdk"
)

// getData answers with the data of a node as it is. The content type keeps browsers from showing it as a page.
func (n nodes) getData(c *call, path string) (any, error) {
	m, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: path})
	if err != nil {
		return nil, err
	}
	header := c.w.Header()
	header.Set("Content-Disposition", "attachment")
	header.Set("Grove-Version", strconv.Itoa(int(m.Result.Stat.Version)))
	return raw{"application/octet-stream", m.Result.Data}, nil
}

// putData writes the body of the request to a node as it is. It takes any content type: a page of another site cannot send
// PUT without asking first, and the server never allows that.
func (n nodes) putData(c *call, path string) (any, error) {
	ch, create, err := changeInQuery(c.query, path, "create")
	if err != nil {
		return nil, err
	}
	if ch.Create = create; c.query.Has("lease") {
		ch.Lease = new(c.query.Get("lease"))
	}
	ch.Base64 = c.body
	op, err := ch.As(sdk.OpSetData)
	if err != nil {
		return nil, err
	}
	return put(c, op)
}
