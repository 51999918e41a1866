package embedded

import (
	"errors"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// A room of a home maps the JetStream requests of its clients to one of two prefixes. The permissions of clients cover both.
const (
	waitingPrefix = heldPrefix + "waiting." // until the home's stream is ready
	toHomePrefix  = heldPrefix + "home."
)

// The limits of the requests that wait in one room. NATS drops further ones.
const (
	maxWaitingRequests = 4096
	maxWaitingBytes    = 1 << 20
)

// TakeHomeRoom returns a room for a login with a home, or with 0 for one whose home does not exist yet. The JetStream
// requests of its clients go to [Room.Waiting] until [Room.Release]. The caller must give the room back.
func (s *Server) TakeHomeRoom(home int64) (*Room, error) { return s.TakeWithBucket(home, "") }

// TakeWithBucket is TakeHomeRoom for a login that also reaches a bucket, unless its name is "".
func (s *Server) TakeWithBucket(stream int64, bucket string) (*Room, error) {
	r, err := s.takeRoom(roomKind{forHome: true, home: stream, bucket: bucket})
	if err != nil {
		return nil, err
	}
	if bucket != "" {
		if err := mapBucket(r.account, s.domain, bucket); err != nil {
			return nil, err
		}
		s.subscriptions.updateClaims(r.account, r.claimsWithoutStream())
	}
	return r, r.mapRequests(waitingPrefix)
}

// mapRequests gives the JetStream requests of the clients another prefix.
func (r *Room) mapRequests(prefix string) error {
	return errors.Join(r.account.AddMapping(apiPrefix+">", prefix+">"), r.server.domain.mapTo(r.account, prefix))
}

// Home returns the ID of the only home to which the room may be attached, or 0.
func (r *Room) Home() int64 { return r.kind.home }

// Attach connects a room to its home for good. It uses claims, because only they also serve the existing subscriptions.
func (r *Room) Attach(home *Home) {
	r.kind.home = home.ID
	claims := r.claimsWithoutStream()
	claimImports(claims, home.Name, jwt.Service, ackSubjects)
	claimImports(claims, home.Name, jwt.Stream, fromHome)
	claims.Imports.Add(&jwt.Import{Account: home.Name, Subject: apiPrefix + ">", LocalSubject: toHomePrefix + ">", Type: jwt.Service})
	r.server.subscriptions.updateClaims(r.account, claims)
}

// claimsWithoutStream returns what the account imports from the global one, and lets its other JetStream requests wait.
func (r *Room) claimsWithoutStream() *jwt.AccountClaims {
	claims := jwt.NewAccountClaims(r.account.Name)
	claimImports(claims, server.DEFAULT_GLOBAL_ACCOUNT, jwt.Service, r.server.rooms.plain.services)
	if r.kind.bucket != "" {
		claimBucket(claims, r.server.domain, r.kind.bucket, r.server.rooms.withJetStream.api)
	}
	for _, prefix := range r.server.domain.apiPrefixes() {
		claims.AddMapping(jwt.Subject(prefix+">"), jwt.WeightedMapping{Subject: waitingPrefix + ">"})
	}
	return claims
}

func claimImports(claims *jwt.AccountClaims, from string, kind jwt.ExportType, subjects []string) {
	for _, subject := range subjects {
		claims.Imports.Add(&jwt.Import{Account: from, Subject: jwt.Subject(subject), Type: kind})
	}
}

// Release lets the JetStream requests of an attached room go straight to its home.
func (r *Room) Release() error { return r.mapRequests(toHomePrefix) }

// Waiting subscribes to the requests that wait, on a connection of [Room.ConnectPipe].
func (r *Room) Waiting(conn *nats.Conn, handle func(WaitingRequest)) error {
	sub, err := conn.Subscribe(waitingPrefix+">", func(m *nats.Msg) { handle(WaitingRequest{m}) })
	if err != nil {
		return err
	}
	if err := sub.SetPendingLimits(maxWaitingRequests, maxWaitingBytes); err != nil {
		return err
	}
	return conn.FlushTimeout(loginTimeout)
}

// WaitingRequest is a JetStream request that waits in a room. Its methods take a connection of [Room.ConnectAsService], so
// the request gains no right.
type WaitingRequest struct{ msg *nats.Msg }

// Pass sends the request to the home, which answers the client.
func (w WaitingRequest) Pass(conn *nats.Conn) error {
	subject := toHomePrefix + strings.TrimPrefix(w.msg.Subject, waitingPrefix)
	return conn.PublishMsg(&nats.Msg{Subject: subject, Reply: w.msg.Reply, Header: w.msg.Header, Data: w.msg.Data})
}

// Refuse tells the client why it has no stream, with an HTTP status. A pull expires instead, because its client would take
// the answer for a change.
func (w WaitingRequest) Refuse(conn *nats.Conn, status int, why string) error {
	if w.msg.Reply == "" || strings.HasPrefix(w.msg.Subject, waitingPrefix+pullPrefix) {
		return nil
	}
	return conn.Publish(w.msg.Reply, refusal(status, why))
}

// Overhear subscribes to the requests with which the clients of a room create or update consumers, on a connection of
// [Room.ConnectPipe]. A request can come twice.
func (r *Room) Overhear(conn *nats.Conn, handle func(body []byte)) error {
	for _, subject := range withHeldTwins([]string{apiPrefix + "CONSUMER.CREATE.>", apiPrefix + "CONSUMER.DURABLE.>"}) {
		if _, err := conn.Subscribe(subject, func(m *nats.Msg) { handle(m.Data) }); err != nil {
			return err
		}
	}
	return conn.FlushTimeout(loginTimeout)
}
