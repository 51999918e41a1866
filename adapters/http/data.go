package http

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/grove-coordination/grove/sdk"
)

func errLong(limit int) error {
	return &failure{http.StatusRequestEntityTooLarge, "TooLarge", fmt.Sprintf("path and data together have more than %d bytes (zookeeper.max_frame)", limit)}
}

// getData answers with the data of a node as it is. The content type keeps browsers from showing it as a page.
func (n nodes) getData(c *call, path string) (any, error) {
	m, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: path})
	if err != nil {
		return nil, err
	}
	header := c.w.Header()
	header.Set("Content-Disposition", "attachment")
	header.Set("Content-Length", strconv.Itoa(len(m.Result.Data)))
	header.Set("Grove-Version", strconv.Itoa(int(m.Result.Stat.Version)))
	c.send(http.StatusOK, "application/octet-stream", m.Result.Data)
	return nil, nil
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
	if ch.Base64, err = c.read(int64(n.maxData)); err != nil {
		return nil, err
	}
	op, err := n.op(sdk.OpSetData, ch)
	if err != nil {
		return nil, err
	}
	return put(c, op)
}
