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

const createRequest = "CONSUMER.CREATE."

// Screen takes the requests with which the clients of a login account create consumers on the shared stream or the bucket.
// It refuses a push consumer that would stay silent, and lets a function refuse other consumers.
type Screen struct {
	login    *LoginAccount
	requests []string // their subjects, without the prefix
}

// NewScreen returns a working screen, on a connection of [LoginAccount.ConnectPipe]. Call it before the first client enters,
// and close it before GiveBack. Answering is a connection of [LoginAccount.ConnectAsService], so a request gains no right.
// Check sees only the requests for the stream.
func (r *LoginAccount) NewScreen(conn, answering *nats.Conn, stream, bucket string, check func(body []byte) error) (*Screen, error) {
	s := &Screen{login: r}
	err := errors.Join(r.server.diversion.mapWayBack(r.account), s.subscribe(conn, answering, stream, check))
	if err == nil && bucket != "" {
		err = s.subscribe(conn, answering, streamOfBucket(bucket), nil)
	}
	if err == nil {
		err = r.server.diversion.mapFirst(r.account, s.requests, screenedPrefix)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// ScreenBucket is NewScreen for an account of [Server.TakeWithBucket]. The screen ends with its connections.
func (r *LoginAccount) ScreenBucket(conn, answering *nats.Conn) error {
	if r.kind.bucket == "" {
		return nil
	}
	return (&Screen{login: r}).subscribe(conn, answering, streamOfBucket(r.kind.bucket), nil)
}

// subscribe takes the requests for a stream. Check may be nil.
func (s *Screen) subscribe(conn, answering *nats.Conn, stream string, check func(body []byte) error) error {
	for _, request := range []string{createRequest + stream, createRequest + stream + ".>", "CONSUMER.DURABLE.CREATE." + stream + ".>"} {
		sub, err := conn.Subscribe(screenedPrefix+request, func(m *nats.Msg) {
			_ = s.take(answering, m, check) // the owner of the connections notices their failure
		})
		if err == nil {
			err = sub.SetPendingLimits(maxWaitingRequests, maxWaitingBytes)
		}
		if err != nil {
			return err
		}
		s.requests = append(s.requests, request)
	}
	return conn.FlushTimeout(loginTimeout)
}

// take refuses a request, or sends it where it would have gone without the screen.
func (s *Screen) take(answering *nats.Conn, m *nats.Msg, check func(body []byte) error) error {
	if m.Reply != "" && !isClientSubject(m.Reply) {
		return nil // it is no request: a push consumer delivers here
	}
	refused := s.login.checkDelivery(m.Data)
	if refused == nil && check != nil {
		refused = check(m.Data)
	}
	if refused != nil {
		// With the code of NATS' own limit, libraries would replace the text.
		problem := server.ApiError{Code: http.StatusBadRequest, ErrCode: uint16(server.JSConsumerCreateErrF), Description: refused.Error()}
		data, _ := json.Marshal(server.ApiResponse{Type: server.JSApiConsumerCreateResponseType, Error: &problem}) // cannot fail
		return answering.Publish(m.Reply, data)
	}
	diversion := s.login.server.diversion
	prefix := diversion.pass
	if s.login.kind.forStream {
		prefix = toBucketPrefix
	} else if diversion.IsOn() {
		prefix = diversion.held
	}
	subject := prefix + strings.TrimPrefix(m.Subject, screenedPrefix)
	return answering.PublishMsg(&nats.Msg{Subject: subject, Reply: m.Reply, Header: m.Header, Data: m.Data})
}

// Close lets later requests go straight to JetStream.
func (s *Screen) Close() {
	for _, request := range s.requests {
		for _, prefix := range s.login.server.domain.apiPrefixes() {
			s.login.account.RemoveMapping(prefix + request)
		}
	}
}
