package views

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// A lease ends with many nodes. The relay builds only the messages that a client in its login account subscribes to.
func TestReaderPassesOverWhatNobodyHears(t *testing.T) {
	lease := sdk.Transaction{Zxid: 2}
	for i := range 1000 {
		lease.Changes = append(lease.Changes, sdk.Change{Kind: sdk.Deleted, Path: fmt.Sprint("/bulk/", i)})
	}
	log := []sdk.Transaction{lease, {Zxid: 3, Changes: []sdk.Change{
		{Kind: sdk.Created, Path: "/" + strings.Repeat("long", 1000)}, {Kind: sdk.Changed, Path: "/value"},
	}}}
	for _, want := range [][]string{
		nil,
		{"grove.changed.value"},
		{"grove.deleted.bulk.7", "grove.changed.value"},
		{"grove.skipped", "grove.changed.value"},
	} {
		r := &reader{format: message.Format{Prefix: "grove", Body: message.BodyRaw, MaxPayload: 1000}, at: message.After(1), unread: log}
		r.hears = func(subject string) bool { return slices.Contains(want, subject) }
		var got []string
		for len(r.unread) > 0 {
			msg, err := r.next(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if msg != nil {
				got = append(got, msg.Subject)
			}
		}
		if !slices.Equal(got, want) || r.at.ResumeAfter() != 3 {
			t.Errorf("the subscribers of %q get %d messages, and the reader is at %+v: %.100q", want, len(got), r.at, got)
		}
	}
}
