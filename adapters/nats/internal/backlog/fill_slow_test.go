//go:build slow

package backlog

import (
	"fmt"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/adapters/nats/internal/restore"
)

// smallPayload makes the history have truncated and skipped changes.
const smallPayload = 16 << 10

func TestAFilledStreamEqualsAPublishedOneAndThePublisherGoesOn(t *testing.T) {
	w := openTree(t)
	w.writeHistory(1)
	base := w.config()
	w.do(create("/a/after", "published in both streams"))
	variants := map[string]func(*Config){
		"paths":    func(c *Config) { c.Filter = filterOf(t, []string{"/a/**"}, nil) },
		"kinds":    func(c *Config) { c.Filter = filterOf(t, nil, []string{"created"}) },
		"nothing":  func(c *Config) { c.Filter = filterOf(t, []string{"/a/after"}, nil) },
		"all data": func(c *Config) { c.Format.Visibility = message.ShowAll },
		"no data":  func(c *Config) { c.Format.Visibility = message.ShowNone },
	}
	for _, body := range message.Bodies {
		variants[body] = func(c *Config) { c.Format.Body = body }
		variants[body+" with details"] = func(c *Config) { c.Format.Body, c.Format.Details = body, true }
	}
	for name, change := range variants {
		t.Run(name, func(t *testing.T) {
			c := base
			change(&c)
			filled, published := startBroker(t, smallPayload), startBroker(t, smallPayload)
			filled.fill(c)
			if !restore.Complete(filled.stream().CachedInfo()) {
				t.Error("the stream is not complete")
			}
			before := len(filled.messages())
			filled.publishUntil(c, "grove.created.a.after")
			published.publishUntil(c, "grove.created.a.after")
			want := published.messages()
			if before != len(want)-1 {
				t.Errorf("the fill has stored %d of %d messages", before, len(want)-1)
			}
			wantSame(t, filled.messages(), want)
		})
	}
}

func TestAFullStreamHasTheNewestMessages(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		w := openTree(t)
		w.do(create("/old", ""))
		floor := w.config().Until
		w.writeHistory(2)
		c := w.config()
		for _, limit := range []int64{30_000, 200_000} { // Fill skips the start only with the first
			config := spec.Config(1)
			config.MaxBytes = limit
			filled, published := startBroker(t, 0), startBroker(t, 0)
			check(t, Fill(t.Context(), filled.conn, config, c))
			_, err := published.js.CreateStream(t.Context(), config)
			check(t, err)
			w.do(create(fmt.Sprint("/after", limit), ""))
			filled.publishUntil(c, fmt.Sprint("grove.created.after", limit))
			published.publishUntil(c, fmt.Sprint("grove.created.after", limit))
			wantSame(t, filled.messages(), published.messages())
		}

		c.MaxBytes, c.Host = 30_000, &editedHost{Host: c.Host, floor: floor}
		backlog, err := open(t.Context(), c)
		check(t, err)
		from, _, err := backlog.cut(t.Context())
		b := startBroker(t, 0)
		b.fill(c)
		if info := b.stream().CachedInfo(); err != nil || from.sequence < 150 || info.Config.Metadata["grove.gap"] != "" {
			t.Errorf("the fill has skipped %d messages (%v), and the stream has the metadata %v", from.sequence, err, info.Config.Metadata)
		}
	})
}
