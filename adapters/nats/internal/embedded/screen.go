package embedded

import (
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// screenedPrefix replaces the prefix of the requests that a Screen takes.
const screenedPrefix = heldPrefix + "screened."

// Screen lets a function refuse the requests with which the clients of a login account create consumers on the shared
// stream.
type Screen struct {
	login    *LoginAccount
	requests []string // their subjects, without the prefix
}

// NewScreen returns a working screen, on a connection of [LoginAccount.ConnectPipe]. Close it before GiveBack. Answering
// is a connection of [LoginAccount.ConnectAsService], so a request gains no right.
func (r *LoginAccount) NewScreen(conn, answering *nats.Conn, stream string, check func(body []byte) error) (*Screen, error) {
	s := &Screen{login: r, requests: []string{
		"CONSUMER.CREATE." + stream, "CONSUMER.CREATE." + stream + ".>", "CONSUMER.DURABLE.CREATE." + stream + ".>",
	}}
	err := r.server.diversion.mapWayBack(r.account)
	if err != nil {
		return nil, err
	}
	for _, request := range s.requests {
		sub, err := conn.Subscribe(screenedPrefix+request, func(m *nats.Msg) {
			_ = s.take(answering, m, check) // the owner of the connections notices their failure
		})
		if err == nil {
			err = sub.SetPendingLimits(maxWaitingRequests, maxWaitingBytes)
		}
		if err != nil {
			return nil, err
		}
	}
	err = conn.FlushTimeout(loginTimeout)
	for _, request := range s.requests {
		err = errors.Join(err, r.account.AddMapping(apiPrefix+request, screenedPrefix+request))
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// take refuses a request, or sends it where it would have gone without the screen.
func (s *Screen) take(answering *nats.Conn, m *nats.Msg, check func(body []byte) error) error {
	if m.Reply != "" && !isClientSubject(m.Reply) {
		return nil // it is no request: a push consumer delivers here
	}
	refused := check(m.Data)
	if refused != nil {
		// With the code of NATS' own limit, libraries would replace the text.
		problem := server.ApiError{Code: http.StatusBadRequest, ErrCode: uint16(server.JSConsumerCreateErrF), Description: refused.Error()}
		data, _ := json.Marshal(server.ApiResponse{Type: server.JSApiConsumerCreateResponseType, Error: &problem}) // cannot fail
		return answering.Publish(m.Reply, data)
	}
	diversion := s.login.server.diversion
	prefix := diversion.pass
	if diversion.IsOn() {
		prefix = diversion.held
	}
	subject := prefix + strings.TrimPrefix(m.Subject, screenedPrefix)
	return answering.PublishMsg(&nats.Msg{Subject: subject, Reply: m.Reply, Header: m.Header, Data: m.Data})
}

// Close lets later requests go straight to JetStream.
func (s *Screen) Close() {
	for _, request := range s.requests {
		s.login.account.RemoveMapping(apiPrefix + request)
	}
}
