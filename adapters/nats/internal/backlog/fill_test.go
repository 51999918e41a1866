package backlog

import (
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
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
