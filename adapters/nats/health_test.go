package nats_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

// hanging is a host whose feeds deliver nothing while it hangs.
type hanging struct {
	sdk.Host
	resume atomic.Pointer[chan struct{}] // nil unless it hangs
}

func (h *hanging) Follow(ctx context.Context, want sdk.Following) (sdk.Feed, error) {
	feed, err := h.Host.Follow(ctx, want)
	return hangingFeed{feed, h}, err
}

type hangingFeed struct {
	sdk.Feed
	host *hanging
}

func (f hangingFeed) Next(ctx context.Context, dst []sdk.Transaction) (int, error) {
	n, err := f.Feed.Next(ctx, dst)
	if resume := f.host.resume.Load(); resume != nil {
		select {
		case <-*resume:
		case <-ctx.Done():
		}
	}
	return n, err
}

// The publisher keeps its role and hangs. The member that stands by says so, but only when a change passes the filter.
func TestStandbyNoticesThatNothingIsPublished(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		nats.SetHealthTimeout(t, 250*time.Millisecond)
		node, ns := openNode(t, feed.Limits{}), startServer(t, nil)
		host, w, conn := &hanging{Host: node}, openWriter(t, node), connect(t, ns.ClientURL())
		first := start(t, host, grants, map[string]any{"url": ns.ClientURL(), "paths": []string{"/app"}})
		defer first.stop()
		await(t, "the first publishes", first.publishes)
		second := start(t, node, grants, map[string]any{"url": ns.ClientURL(), "paths": []string{"/app"}, "service": "second"})
		defer second.stop()
		await(t, "the second stands by", second.standsBy)

		resume := make(chan struct{})
		host.resume.Store(&resume)
		w.create("/filtered", "")
		waits := w.do(sdk.Op{Kind: sdk.OpCreate, Path: "/app", ACL: sdk.OpenACL()})
		var m nats.Metrics
		await(t, "the second finds the change that waits", func() bool {
			reply, err := conn.Request("second.status", nil, time.Minute)
			m = nats.Metrics{}
			return err == nil && json.Unmarshal(reply.Data, &m) == nil && strings.Contains(m.Why, "lacks zxid")
		})
		if want := fmt.Sprintf("lacks zxid %#x", waits.Zxid); !strings.HasSuffix(m.Why, want) || m.Publishes || m.LagZxid == 0 || m.LagMillis < 250 {
			t.Errorf("%+v, want a lag and %q", m, want)
		}
		if second.standsBy() {
			t.Error("the second is ready although nothing is published")
		}
		close(resume)
		await(t, "the second is ready again", second.standsBy)
	})
}
