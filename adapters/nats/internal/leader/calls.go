package leader

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// privatePrefix starts the subjects that no client of an embedded server may use.
const privatePrefix = "_GROVE_INBOX."

// The questions that a leader asks another member.
const (
	askLedger = "ledger" // a claim or a note, which keep their order
	askReach  = "reach"
)

// answerTimeout is how long a leader waits for a member that is connected and may never answer.
const answerTimeout = 250 * time.Millisecond

// call is a question or its answer.
type call struct {
	From  string `json:"from"`           // the member that answers
	Term  string `json:"term,omitempty"` // the term that asks
	Claim bool   `json:"claim,omitempty"`
	notes
	Floor int64 `json:"floor,omitempty"` // the member's change log has the changes after this zxid,
	Last  int64 `json:"last,omitempty"`  // up to this one
}

func subjectOf(question, member string) string {
	return privatePrefix + "leader." + question + "." + hex.EncodeToString([]byte(member))
}

func (c call) encode() []byte {
	data, _ := json.Marshal(c) // never fails for numbers and strings
	return data
}

// answer calls respond for each question of one kind, and sends its result unless that is refused.
func (m *Member) answer(question string, respond func(call) (_ call, ok bool)) error {
	sub, err := m.Conn.Subscribe(subjectOf(question, m.Self), func(msg *nats.Msg) {
		var c call
		// A client can have JetStream's answers sent to any subject, but they never ask for a reply to a private one.
		if !strings.HasPrefix(msg.Reply, privatePrefix) || json.Unmarshal(msg.Data, &c) != nil {
			return
		}
		if c, ok := respond(c); ok {
			c.From = m.Self
			_ = msg.Respond(c.encode()) // the leader continues without it
		}
	})
	if err == nil {
		m.subscriptions = append(m.subscriptions, sub)
	}
	return err
}

// caller asks other members, and receives their answers. One goroutine at a time uses it.
type caller struct {
	conn    *nats.Conn
	inbox   string
	answers *nats.Subscription
}

func newCaller(conn *nats.Conn) (c caller, err error) {
	c = caller{conn: conn, inbox: conn.NewInbox()}
	c.answers, err = conn.SubscribeSync(c.inbox)
	return c, err
}

func (c caller) close() { _ = c.answers.Unsubscribe() } // fails only if the connection is closed

func (c caller) send(question string, body call, members []string) {
	for _, member := range members {
		_ = c.conn.PublishRequest(subjectOf(question, member), c.inbox, body.encode()) // no answer comes then
	}
}

// next waits for an answer. Its From is "" if a member is not connected.
func (c caller) next(ctx context.Context) (answer call, err error) {
	msg, err := c.answers.NextMsgWithContext(ctx)
	if errors.Is(err, nats.ErrNoResponders) {
		return call{}, nil
	} else if err != nil {
		return call{}, err
	}
	return answer, json.Unmarshal(msg.Data, &answer)
}

// askAll returns the answers that members give in time.
func (m *Member) askAll(ctx context.Context, question string, body call, members []string, timeout time.Duration) (answers []call) {
	c, err := newCaller(m.Conn)
	if err != nil {
		return nil
	}
	defer c.close()
	c.send(question, body, members)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for range members {
		if answer, err := c.next(ctx); err == nil && answer.From != "" {
			answers = append(answers, answer)
		}
	}
	return answers
}
