package validator

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rehearse"
)

// maxChangeLog limits the bytes that the command reads of the change log.
const maxChangeLog = 1 << 30

// fetchChangeLog reads the transactions after a zxid from the server's change log, or all of them if from is negative.
func fetchChangeLog(ctx context.Context, admin *cli.AdminClient, from int64) ([]rehearse.Transaction, error) {
	address, err := admin.Locate(ctx)
	if err != nil {
		return nil, err
	}
	if from < 0 {
		var status struct{ Floor int64 }
		if err := admin.GetJSON(ctx, address, "/status", &status); err != nil {
			return nil, err
		}
		from = status.Floor
	}
	resp, err := admin.GetWithLogin(ctx, address, fmt.Sprintf("/feed?from=%d", from))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		return rehearse.ReadLog(io.LimitReader(resp.Body, maxChangeLog))
	case http.StatusUnauthorized:
		return nil, fmt.Errorf("%s: only a user of auth.super can read the change log: add --auth USER:PASSWORD", resp.Request.URL)
	case http.StatusGone:
		return nil, fmt.Errorf("%s: the change log no longer has all changes after this zxid", resp.Request.URL)
	}
	return nil, fmt.Errorf("%s: %s", resp.Request.URL, resp.Status)
}
