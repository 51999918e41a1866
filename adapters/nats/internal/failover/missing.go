package failover

import (
	"encoding/json"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

const statusNobody = "503"

// missing says "no responders" to the pull requests for consumers that do not exist. Nats-server would say that, if the
// watchers did not listen.
type missing struct {
	conn     *nats.Conn
	answerer answerer
	inbox    string // starts the subjects of the answers; the client's reply subject follows
}

// ask asks whether the consumer of a pull request exists.
func (m missing) ask(c consumerName, reply string) {
	_ = m.conn.PublishRequest(c.subject(server.JSApiConsumerInfoT), m.inbox+reply, nil) // fails only when the server stops
}

// noteAnswer tells the client if the consumer does not exist.
func (m missing) noteAnswer(msg *nats.Msg) {
	var answer server.ApiResponse
	if json.Unmarshal(msg.Data, &answer) == nil && answer.Error != nil &&
		server.IsNatsErr(answer.Error, server.JSConsumerNotFoundErr, server.JSStreamNotFoundErr) {
		m.answerer.status(strings.TrimPrefix(msg.Subject, m.inbox), statusNobody, 0, 0)
	}
}
