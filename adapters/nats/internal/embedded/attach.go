package embedded

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// The account of a login with its own stream maps the JetStream requests of its clients to one of two prefixes. The
// permissions of clients cover both.
const (
	waitingPrefix  = heldPrefix + "waiting." // until the login's stream is ready
	toStreamPrefix = heldPrefix + "home."
)

// createRequests always get waitingPrefix, so that [WaitingRequest.Pass] sees them.
var createRequests = []string{createRequest + ">", "CONSUMER.DURABLE.>"}

// The limits of the requests that wait in one login account. NATS drops further ones.
const (
	maxWaitingRequests = 4096
	maxWaitingBytes    = 1 << 20
)

// TakeForStream returns a NATS account for a login with a stream, or with 0 for one whose stream does not exist yet. The
// JetStream requests of its clients go to [LoginAccount.Waiting] until [LoginAccount.Release]. The caller must give the
// account back.
func (s *Server) TakeForStream(streamID int64) (*LoginAccount, error) {
	return s.TakeWithBucket(streamID, "", Kept{})
}

// TakeWithBucket is TakeForStream for a login that also reaches its kept consumers, and a bucket unless its name is "".
func (s *Server) TakeWithBucket(stream int64, bucket string, kept Kept) (*LoginAccount, error) {
	r, err := s.takeLoginAccount(accountKind{forStream: true, streamID: stream, bucket: bucket, kept: fmt.Sprint(kept)})
	if err != nil {
		return nil, err
	}
	r.kept = kept
	requests := kept.requests()
	if bucket != "" {
		requests = append(requests, bucketRequests(bucket)...)
	}
	err = mapToGlobal(r.account, s.domain, requests)
	for _, prefix := range s.domain.apiPrefixes() {
		for _, request := range createRequests { // NATS applies the first mapping that matches
			err = errors.Join(err, r.account.AddMapping(prefix+request, waitingPrefix+request))
		}
	}
	if len(requests) > 0 {
		s.subscriptions.updateClaims(r.account, r.claimsWithoutStream())
	}
	return r, errors.Join(err, r.mapRequests(waitingPrefix))
}

// mapRequests gives the JetStream requests of the clients another prefix.
func (r *LoginAccount) mapRequests(prefix string) error {
	return errors.Join(r.account.AddMapping(apiPrefix+">", prefix+">"), r.server.domain.mapTo(r.account, prefix))
}

// StreamID returns the ID of the only stream account to which r may be attached, or 0.
func (r *LoginAccount) StreamID() int64 { return r.kind.streamID }

// Attach connects a login account to its stream account for good. It uses claims, because only they also serve the existing
// subscriptions.
func (r *LoginAccount) Attach(streamAccount *StreamAccount) {
	r.kind.streamID = streamAccount.ID
	claims := r.claimsWithoutStream()
	claimImports(claims, streamAccount.Name, jwt.Service, ackSubjects)
	claimImports(claims, streamAccount.Name, jwt.Stream, fromStreamAccount)
	claims.Imports.Add(&jwt.Import{Account: streamAccount.Name, Subject: apiPrefix + ">", LocalSubject: toStreamPrefix + ">", Type: jwt.Service})
	r.server.subscriptions.updateClaims(r.account, claims)
}

// claimsWithoutStream returns what the account imports from the global one, and lets its other JetStream requests wait.
func (r *LoginAccount) claimsWithoutStream() *jwt.AccountClaims {
	claims := jwt.NewAccountClaims(r.account.Name)
	claimImports(claims, server.DEFAULT_GLOBAL_ACCOUNT, jwt.Service, r.server.loginAccounts.plain.services)
	if r.kind.bucket != "" {
		claimBucket(claims, r.server.domain, r.kind.bucket, r.server.loginAccounts.withJetStream.api)
	}
	r.kept.claim(claims, r.server.domain)
	if r.kind.bucket != "" || r.kept.Push {
		claimImports(claims, server.DEFAULT_GLOBAL_ACCOUNT, jwt.Stream, []string{PushPrefix + ".>"})
	}
	for _, prefix := range r.server.domain.apiPrefixes() {
		for _, request := range append([]string{">"}, createRequests...) {
			claims.AddMapping(jwt.Subject(prefix+request), jwt.WeightedMapping{Subject: jwt.Subject(waitingPrefix + request)})
		}
	}
	return claims
}

func claimImports(claims *jwt.AccountClaims, from string, kind jwt.ExportType, subjects []string) {
	for _, subject := range subjects {
		claims.Imports.Add(&jwt.Import{Account: from, Subject: jwt.Subject(subject), Type: kind})
	}
}

// Release lets the JetStream requests of an attached login account go straight to its stream account, except those that
// create consumers.
func (r *LoginAccount) Release() error { return r.mapRequests(toStreamPrefix) }

// Waiting subscribes to the requests that wait, on a connection of [LoginAccount.ConnectPipe].
func (r *LoginAccount) Waiting(conn *nats.Conn, handle func(WaitingRequest)) error {
	sub, err := conn.Subscribe(waitingPrefix+">", func(m *nats.Msg) { handle(WaitingRequest{m}) })
	if err != nil {
		return err
	}
	if err := sub.SetPendingLimits(maxWaitingRequests, maxWaitingBytes); err != nil {
		return err
	}
	return conn.FlushTimeout(loginTimeout)
}

// WaitingRequest is a JetStream request that waits in a login account. Its methods take a connection of
// [LoginAccount.ConnectAsService], so the request gains no right.
type WaitingRequest struct{ msg *nats.Msg }

// Pass sends the request to the stream account, which answers the client. It refuses a push consumer that no client
// can hear.
func (w WaitingRequest) Pass(conn *nats.Conn) error {
	var request server.CreateConsumerRequest
	_ = json.Unmarshal(w.msg.Data, &request) // JetStream refuses a malformed request
	if to := request.Config.DeliverSubject; to != "" && !ReachesLoginAccount(to) {
		return w.Refuse(conn, http.StatusBadRequest, fmt.Sprintf(
			"an account cannot receive a push consumer on %.100q: choose a deliver subject or an inbox prefix below _INBOX, or use a pull consumer", to))
	}
	subject := toStreamPrefix + strings.TrimPrefix(w.msg.Subject, waitingPrefix)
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

// Overhear subscribes to the requests with which the clients of a login account create or update consumers, on a connection
// of [LoginAccount.ConnectPipe]. A request can come twice. One that a [Screen] takes comes only once it has passed.
func (r *LoginAccount) Overhear(conn *nats.Conn, handle func(body []byte)) error {
	hear := func(m *nats.Msg) {
		if !strings.HasPrefix(m.Subject, screenedPrefix) {
			handle(m.Data)
		}
	}
	for _, subject := range withHeldTwins([]string{apiPrefix + "CONSUMER.CREATE.>", apiPrefix + "CONSUMER.DURABLE.>"}) {
		if _, err := conn.Subscribe(subject, hear); err != nil {
			return err
		}
	}
	return conn.FlushTimeout(loginTimeout)
}

// OverhearReads subscribes to the pulls and acknowledgements of a login account, on a connection of
// [LoginAccount.ConnectPipe]. It calls handle with the name of the consumer, in two goroutines.
func (r *LoginAccount) OverhearReads(conn *nats.Conn, stream string, handle func(consumer string)) error {
	for _, prefix := range []string{apiPrefix + pullPrefix + stream + ".", "$JS.ACK." + stream + "."} {
		_, err := conn.Subscribe(prefix+">", func(m *nats.Msg) {
			name, _, _ := strings.Cut(strings.TrimPrefix(m.Subject, prefix), ".")
			handle(name)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
