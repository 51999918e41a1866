//go:build unix

package recovery

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// cluster has no accounts, and loses the answer to its first change.
type cluster struct {
	serving bool
	changes []access.Request
}

func (c *cluster) Status(context.Context) (sdk.Status, error) {
	return sdk.Status{Serving: c.serving, Why: "no leader"}, nil
}

func (c *cluster) Access(_ context.Context, _ sdk.Operator, r access.Request) (reply access.Reply, _ error) {
	if !r.Do.Reads() {
		c.changes = append(c.changes, r)
	}
	switch {
	case r.Do.Reads():
		reply = access.Reply{Code: sdk.CodeNoNode, Error: "missing"}
	case len(c.changes) == 1:
		reply = access.Reply{Code: sdk.CodeConnectionLoss, Error: "lost"}
	case r.Do == access.AddAccount:
		reply = access.Reply{Code: sdk.CodeNodeExists, Error: "exists"}
	}
	return reply, reply.Err()
}

func TestRequestWaitsForTheClusterAndActsOnce(t *testing.T) {
	dir := t.TempDir()
	lock, err := disk.Lock(dir, os.O_CREATE)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	synctest.Test(t, func(t *testing.T) {
		c := new(cluster)
		s := &server{dir: dir, cluster: c, log: slog.New(slog.DiscardHandler)}
		ticket, err := Leave(dir, "ann")
		if err != nil || !ticket.Running {
			t.Fatal(ticket, err)
		}
		outcome := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			s.look(ctx)
			_, err := ticket.Await(ctx)
			return err
		}
		if err := outcome(); !errors.Is(err, ErrWaits) || !strings.Contains(err.Error(), "no leader") || c.changes != nil {
			t.Fatalf("got %v, want no leader", err)
		}
		c.serving = true
		if err := outcome(); err != nil {
			t.Fatal(err)
		}
		s.look(t.Context())
		if len(c.changes) != 3 || c.changes[2].Do != access.ChangeAccount || !c.changes[2].Password.Matches(ticket.Password) {
			t.Errorf("the changes are %+v", c.changes)
		}

		damaged := filepath.Join(dir, requestFile)
		if err := os.WriteFile(damaged, []byte("{"), 0o600); err != nil {
			t.Fatal(err)
		}
		s.look(t.Context())
		if _, err := os.Stat(damaged); err == nil || !strings.Contains(s.last.Error, "is not a file of") || len(c.changes) != 3 {
			t.Errorf("a damaged request: %v, %+v", err, s.last)
		}
	})
}
