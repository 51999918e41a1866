package nats

import (
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func TestNatsTailSaysWhenChangesAreMissing(t *testing.T) {
	url, conn := natsServer(t, 5)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	gap := &nats.Msg{Subject: "grove.gap", Header: nats.Header{"Grove-Zxid": {"8"}, "Grove-Gap-From": {"5"}, "Grove-Gap-To": {"8"}}}
	for _, msg := range []*nats.Msg{gap, change(9)} {
		if _, err := js.PublishMsg(t.Context(), msg); err != nil {
			t.Fatal(err)
		}
	}
	stream, err := js.Stream(t.Context(), "GROVE")
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.Purge(t.Context(), jetstream.WithPurgeSequence(3)); err != nil {
		t.Fatal(err)
	}
	for from, want := range map[string][2]bool{"all": {true, true}, "4": {false, true}, "9": {false, false}} {
		var stderr strings.Builder
		out, err := natsTail(t.Context(), &stderr, "--url", url, "--from", from, "-n", "1", "grove.*.n9")
		got := [2]bool{
			strings.Contains(stderr.String(), "gap: the stream has dropped its first 2 messages"),
			strings.Contains(stderr.String(), "gap: the changes after zxid 5 through 8 are missing"),
		}
		if err != nil || got != want || !strings.HasPrefix(out, "grove.created.n9 ") {
			t.Errorf("--from %s: %q, %q, %v", from, out, stderr.String(), err)
		}
	}
}
