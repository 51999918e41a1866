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
func (c *call) getData() (any, error) {
	if err := c.parameters("path", "sync"); err != nil {
		return nil, err
	}
	path, err := c.path()
	if err != nil {
		return nil, err
	}
	m, err := c.do(sdk.Op{Kind: sdk.OpGetData, Path: path})
	if err != nil {
		return nil, err
	}
	header := c.w.Header()
	header.Set("Content-Type", "application/octet-stream")
	header.Set("Content-Disposition", "attachment")
	header.Set("Content-Length", strconv.Itoa(len(m.Result.Data)))
	header.Set("Grove-Version", strconv.Itoa(int(m.Result.Stat.Version)))
	if _, err := c.w.Write(m.Result.Data); err != nil {
		c.log.Debug("the client did not read the whole answer", "error", err)
	}
	return nil, nil
}

// putData writes the body of the request to a node as it is. It takes any content type: a page of another site cannot send
// PUT without asking first, and the server never allows that.
func (c *call) putData() (any, error) {
	ch, create, err := c.changeInQuery("create", "lease")
	if err != nil {
		return nil, err
	}
	if ch.Create = create; c.query.Has("lease") {
		ch.Lease = new(c.query.Get("lease"))
	}
	if ch.Base64, err = c.read(int64(c.cfg.MaxData)); err != nil {
		return nil, err
	}
	op, err := c.op(sdk.OpSetData, ch)
	if err != nil {
		return nil, err
	}
	return c.put(op)
}
