//go:build slow

package backlog

import (
	"fmt"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
)

// text returns all of a message but its time.
func text(msg *jetstream.RawStreamMsg) string {
	return fmt.Sprintf("%d %s %v %q", msg.Sequence, msg.Subject, msg.Header, msg.Data)
}

// wantSame compares two lists of messages, without their times.
func wantSame(t *testing.T, got, want []*jetstream.RawStreamMsg) {
	t.Helper()
	for i := range min(len(got), len(want)) {
		if text(got[i]) != text(want[i]) {
			t.Fatalf("the filled stream has\n%.900s\nand the published one\n%.900s", text(got[i]), text(want[i]))
		}
	}
	if len(got) != len(want) {
		t.Fatalf("the filled stream has %d messages, and the published one %d", len(got), len(want))
	}
}
