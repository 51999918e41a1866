package soak

import (
	"strings"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// script delivers messages as "KIND VERSION". Each is the last one of the stream when it arrives.
type script struct {
	jetstream.MessagesContext
	left []string
}

func (s *script) Next(...jetstream.NextOpt) (jetstream.Msg, error) {
	if len(s.left) == 0 {
		return nil, jetstream.ErrMsgIteratorClosed
	}
	kind, version, _ := strings.Cut(s.left[0], " ")
	s.left = s.left[1:]
	return scripted{header: nats.Header{"Grove-Kind": {kind}, "Grove-Version": {version}}}, nil
}

type scripted struct {
	jetstream.Msg
	header nats.Header
}

func (m scripted) Headers() nats.Header                    { return m.header }
func (scripted) Metadata() (*jetstream.MsgMetadata, error) { return &jetstream.MsgMetadata{}, nil }

func TestStreamIsReadToTheLastChange(t *testing.T) {
	for name, test := range map[string]struct {
		messages, difference string
		endsEarly            bool
	}{
		"every change":           {messages: "created 0,changed 1"},
		"a restore is told late": {messages: "created 0,changed 1,changed 2,gap,snapshot 0,changed 1"},
		"a restore is not told":  {messages: "created 0,changed 1,changed 2", endsEarly: true},
		"the last is missing":    {messages: "created 0", endsEarly: true},
		"one is missing":         {messages: "changed 1", difference: "the stream has change 1 where change 0 of 2 must be"},
		"one is there twice":     {messages: "created 0,created 0", difference: "the stream has change 0 where change 1 of 2 must be"},
	} {
		messages, has := &script{left: strings.Split(test.messages, ",")}, &ordered{}
		if strings.Contains(name, "restore") { // the first changes arrive together
			messages.left, has.next = messages.left[2:], 2
		}
		difference, err := (&streamCheck{changes: 2}).read(messages, has)
		if difference != test.difference || (err != nil) != test.endsEarly || len(messages.left) > 0 {
			t.Errorf("%s: %q, %v, and %q are not read", name, difference, err, messages.left)
		}
	}
}

func TestTheChangesOfATransactionMustRiseToo(t *testing.T) {
	var r rising
	for _, step := range []struct {
		zxid, index string
		back        int64
	}{{"5", "0", 0}, {"5", "1", 0}, {"5", "1", 1}, {"5", "0", 2}, {"4", "7", 3}, {"5", "2", 3}, {"6", "0", 3}} {
		r.see(nats.Header{"Grove-Kind": {"changed"}, "Grove-Zxid": {step.zxid}, "Grove-Idx": {step.index}})
		if got := r.summary().Back; got != step.back {
			t.Errorf("%+v: %d changes went back", step, got)
		}
	}
}
