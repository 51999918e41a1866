package validator

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
)

// recentChanges is the number of bytes of the change log that the command keeps without --from.
const recentChanges = 256 << 20

// floors says after which zxids a server has its changes: in memory, and at all.
type floors struct {
	Memory int64 `json:"floor"`
	Disk   int64 `json:"disk_floor"`
	Zxid   int64 `json:"zxid"`
}

// liveReader restarts the command's timeout whenever data arrives, so that only silence counts.
type liveReader struct {
	io.Reader
	ctx context.Context
}

// Read implements io.Reader.
func (r liveReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if n > 0 {
		timeout.Pause(r.ctx)()
	}
	return n, err
}

// fetchChangeLog reads the transactions after a zxid from the server's change log, or those in memory if from is negative.
func fetchChangeLog(ctx context.Context, env *cli.Env, from int64) ([]rehearse.Transaction, error) {
	admin, room := env.Admin, int64(math.MaxInt64)
	address, err := admin.Locate(ctx)
	if err != nil {
		return nil, err
	}
	var begins floors
	if from < 0 {
		if err := admin.GetJSON(ctx, address, "/status", &begins); err != nil {
			return nil, err
		}
		if from, room = begins.Memory, recentChanges; begins.Disk < from {
			fmt.Fprintf(env.Out.Stderr, "note: only the changes in memory are checked: --from %d checks those on disk too\n", begins.Disk)
		}
	} else if admin.GetJSON(ctx, address, "/status", &begins) == nil && from > begins.Zxid {
		return nil, fmt.Errorf("--from: the server's last zxid is %#x, so there is nothing to check", begins.Zxid)
	}
	resp, err := admin.GetWithLogin(ctx, address, fmt.Sprintf("/feed?from=%d", from))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
		log, omitted, err := rehearse.ReadLog(liveReader{resp.Body, ctx}, room)
		if omitted > 0 {
			fmt.Fprintf(env.Out.Stderr, "warning: %d older transactions are not checked: --from reaches further\n", omitted)
		}
		return log, err
	case http.StatusUnauthorized:
		return nil, fmt.Errorf("%s: only an administrator, a space's owner or a user with the permission 'rules' can read the change log: log in as one with --user", resp.Request.URL)
	case http.StatusGone:
		advice := ""
		if admin.GetJSON(ctx, address, "/status", &begins) == nil && begins.Disk > from {
			advice = fmt.Sprintf(": use --from %d or later", begins.Disk)
		}
		return nil, fmt.Errorf("%s: the change log no longer has all changes after this zxid%s", resp.Request.URL, advice)
	}
	return nil, cli.StatusError(resp)
}
