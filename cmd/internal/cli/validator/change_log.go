package validator

import (
	"context"
	"fmt"
	"net/http"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rehearse"
)

// The bytes of the change log that the command keeps in memory: without --from, and with it.
const (
	recentChanges = 256 << 20
	maxChangeLog  = 1 << 30
)

// fetchChangeLog reads the transactions after a zxid from the server's change log, or the newest if from is negative.
func fetchChangeLog(ctx context.Context, env *cli.Env, from int64) ([]rehearse.Transaction, error) {
	admin, room := env.Admin, int64(maxChangeLog)
	address, err := admin.Locate(ctx)
	if err != nil {
		return nil, err
	}
	if from < 0 {
		var status struct{ Floor int64 }
		if err := admin.GetJSON(ctx, address, "/status", &status); err != nil {
			return nil, err
		}
		from, room = status.Floor, recentChanges
	}
	resp, err := admin.GetWithLogin(ctx, address, fmt.Sprintf("/feed?from=%d", from))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		log, omitted, err := rehearse.ReadLog(resp.Body, room)
		if omitted > 0 && room == maxChangeLog {
			return nil, fmt.Errorf("the changes after this zxid take more than 1 GiB: use --from %d or later", log[0].Zxid)
		} else if omitted > 0 {
			fmt.Fprintf(env.Out.Stderr, "warning: %d older transactions are not checked: --from reaches further\n", omitted)
		}
		return log, err
	case http.StatusUnauthorized:
		return nil, fmt.Errorf("%s: only a user of auth.super can read the change log: add --auth USER:PASSWORD", resp.Request.URL)
	case http.StatusGone:
		return nil, fmt.Errorf("%s: the change log no longer has all changes after this zxid", resp.Request.URL)
	}
	return nil, fmt.Errorf("%s: %s", resp.Request.URL, resp.Status)
}
