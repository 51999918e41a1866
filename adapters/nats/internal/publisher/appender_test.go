package publisher

import (
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
)

// replacing sends a foreign message in place of the one with a zxid, as if that was lost and another program was quick.
type replacing struct {
	ConnSender
	zxid string
	sent []*nats.Msg
	lost func() // is called for that message
}

func (r *replacing) Send(w Wire) error {
	msg := &nats.Msg{Header: message.ParseHeader(w.Header)}
	if r.sent = append(r.sent, msg); msg.Header.Get(message.HeaderZxid) == r.zxid {
		r.lost()
		return r.Conn.PublishMsg(&nats.Msg{Subject: "grove.foreign", Reply: "nobody"})
	}
	return r.ConnSender.Send(w)
}

// A foreign message takes the sequence number of a lost one. The messages behind it then find the number that they expect,
// and must still not be stored.
func TestNothingIsStoredAfterALostMessage(t *testing.T) {
	for name, test := range map[string]struct {
		config      jetstream.StreamConfig
		expectsAnID bool
	}{
		"fast batches":         {jetstream.StreamConfig{AllowBatchPublish: true, Replicas: 3}, false},
		"one replica":          {jetstream.StreamConfig{Replicas: 1}, true},
		"replicas, no batches": {jetstream.StreamConfig{Replicas: 3}, false},
	} {
		natstest.Subtest(t, name, func(t *testing.T) {
			js, stream := openStream(t)
			config := stream.CachedInfo().Config
			config.AllowBatchPublish = test.config.AllowBatchPublish
			if _, err := js.UpdateStream(t.Context(), config); err != nil {
				t.Fatal(err)
			}
			sender := &replacing{ConnSender: ConnSender{js.Conn()}, zxid: "4"}
			a, err := newAppender(Target{Conn: js.Conn(), Sender: sender, Stream: stream}, 0, func(uint64) (uint64, error) { return 0, nil })
			if err != nil {
				t.Fatal(err)
			}
			defer a.close()
			a.linkage, a.timeout = linkageOf(test.config), time.Minute
			sender.lost = func() {
				if name == "replicas, no batches" { // the appender sends nothing more, so no answer comes
					a.timeout = 100 * time.Millisecond
				}
			}
			var messages []*message.Message
			for zxid := range int64(7) {
				messages = append(messages, message.Format{Prefix: "grove"}.Progress(zxid+1))
			}
			for n := 0; err == nil && len(messages) > 0; messages = messages[n:] {
				n, err = a.append(messages)
			}
			info, infoErr := stream.Info(t.Context())
			for end := time.Now().Add(time.Minute); infoErr == nil && info.State.LastSeq < 4 && time.Now().Before(end); {
				info, infoErr = stream.Info(t.Context())
			}
			if len(sender.sent) > 4 && a.timeout < time.Minute {
				t.Errorf("%d messages were sent without an answer to the fourth", len(sender.sent))
			}
			if err == nil || infoErr != nil || info.State.LastSeq != 4 {
				t.Errorf("the error is %v; the stream is %+v, %v; want three messages and the foreign one", err, info.State, infoErr)
			}
			// A replica that has caught up from a snapshot breaks when a message expects an id.
			if slices.ContainsFunc(sender.sent, func(m *nats.Msg) bool {
				return m.Header.Get(jetstream.ExpectedLastMsgIDHeader) != ""
			}) != test.expectsAnID {
				t.Errorf("a message expects an id: %v", !test.expectsAnID)
			}
		})
	}
}

func TestVersionsWithFastBatches(t *testing.T) {
	for version, want := range map[string]bool{"2.9.10": false, "2.12.4": false, "2.14.0-RC.1": true, "2.15.3": true, "3.0.0": true, "": false} {
		if hasFastBatches(version) != want {
			t.Errorf("%q has fast batches: %v", version, !want)
		}
	}
}
