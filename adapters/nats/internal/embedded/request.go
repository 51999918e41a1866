package embedded

import (
	"encoding/json"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/adapters/nats/internal/wire"
)

// pullPrefix starts the name of a request for messages.
const pullPrefix = "CONSUMER.MSG.NEXT."

// Request is a JetStream request of a client that a [Diversion] has taken. It counts against the diversion's limit until
// Pass, Refuse or Done is called.
type Request struct {
	Name         string // the subject after "$JS.API."
	Reply        string // may be empty
	Header, Data []byte
	Arrived      time.Time

	diversion *Diversion
	account   *server.Account // of the client
	conn      *wire.Conn      // in that account
	size      atomic.Int64    // what it counts against the limit
}

// IsPull reports whether the request asks a consumer for messages.
func (r *Request) IsPull() bool { return strings.HasPrefix(r.Name, pullPrefix) }

// IsAwaited reports whether somebody still listens for the answer.
func (r *Request) IsAwaited() bool { return r.Reply != "" && r.account.SubscriptionInterest(r.Reply) }

// Pass sends the request to JetStream, which answers the client.
func (r *Request) Pass() {
	m := wire.Msg{Subject: r.diversion.pass + r.Name, Reply: r.Reply, Header: r.Header, Data: r.Data}
	if err := r.conn.Forward(passedID, m); err != nil {
		r.Refuse(err.Error())
	}
	r.Done()
}

// Answer sends a message to the client.
func (r *Request) Answer(header, data []byte) error {
	if r.Reply == "" {
		return nil
	}
	return r.conn.Publish(wire.Msg{Subject: r.Reply, Header: header, Data: data})
}

// Refuse tells the client that JetStream is not available now, and why.
func (r *Request) Refuse(why string) {
	defer r.Done()
	if r.IsPull() {
		_ = r.Answer([]byte("NATS/1.0 503\r\n\r\n"), nil)
		return
	}
	_ = r.Answer(nil, refusal(http.StatusServiceUnavailable, why))
}

// refusal returns the body of an error of the JetStream API.
func refusal(status int, why string) []byte {
	problem := server.ApiError{Code: status, ErrCode: uint16(server.JSClusterNotAvailErr), Description: why}
	data, _ := json.Marshal(server.ApiResponse{Type: server.JSApiSystemResponseType, Error: &problem})
	return data
}

// Done makes room for other requests. It may be called again.
func (r *Request) Done() { r.diversion.bytes.Add(-r.size.Swap(0)) }
