package validator

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rehearse"
)

// logLimit is the largest change log that is read, in bytes.
const logLimit = 1 << 30

// fetchChangeLog reads the change log of the server at --admin after a zxid, or all of it if the zxid is negative.
func fetchChangeLog(ctx context.Context, admin *cli.AdminClient, from int64) ([]rehearse.Transaction, error) {
	address, err := admin.Locate(ctx)
	if err != nil {
		return nil, err
	}
	if from < 0 {
		var status struct{ Floor int64 }
		if err := cli.GetJSON(ctx, address, "/status", &status); err != nil {
			return nil, err
		}
		from = status.Floor
	}
	url := fmt.Sprintf("http://%s/feed?from=%d", address, from)
	resp, err := admin.GetWithLogin(ctx, url)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		return rehearse.ReadLog(io.LimitReader(resp.Body, logLimit))
	case http.StatusUnauthorized:
		return nil, fmt.Errorf("%s: only a user of auth.super can read the change log: add --auth USER:PASSWORD", url)
	case http.StatusGone:
		return nil, fmt.Errorf("%s: the change log no longer has all changes after this zxid", url)
	}
	return nil, fmt.Errorf("%s: %s", url, resp.Status)
}
