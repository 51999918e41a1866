package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// restore transfers the stream with its consumers, as "nats stream backup" and "nats stream restore" do.
func (m *streamMove) restore(ctx context.Context) error {
	chunks, err := m.from.Conn().SubscribeSync(m.from.Conn().NewRespInbox())
	if err != nil {
		return err
	}
	defer func() { _ = chunks.Unsubscribe() }()
	var snapshot server.JSApiStreamSnapshotResponse
	if err := requestJSON(ctx, m.from.Conn(), fmt.Sprintf(server.JSApiStreamSnapshotT, m.name),
		server.JSApiStreamSnapshotRequest{DeliverSubject: chunks.Subject}, &snapshot, &snapshot.ApiResponse); err != nil {
		return err
	}
	config := *snapshot.Config
	config.Metadata = map[string]string{metadataOrigin: m.cluster.self}
	var restored server.JSApiStreamRestoreResponse
	if err := m.cluster.ChooseReplicas(ctx, func(replicas int) error {
		config.Replicas = replicas
		ctx, cancel := context.WithTimeout(ctx, copyTimeout) // no server answers a request that was sent during an election
		defer cancel()
		return requestJSON(ctx, m.to.Conn(), fmt.Sprintf(server.JSApiStreamRestoreT, m.name),
			server.JSApiStreamRestoreRequest{Config: config, State: *snapshot.State}, &restored, &restored.ApiResponse)
	}); err != nil {
		return err
	}
	for {
		wait, cancel := context.WithTimeout(ctx, copyTimeout)
		chunk, err := chunks.NextMsgWithContext(wait)
		cancel()
		if err != nil {
			return err
		}
		if len(chunk.Data) == 0 {
			break
		}
		if err := sendChunk(ctx, m.to.Conn(), restored.DeliverSubject, chunk.Data); err != nil {
			return err
		}
		if chunk.Reply != "" {
			if err := chunk.Respond(nil); err != nil {
				return err
			}
		}
	}
	var created server.JSApiStreamCreateResponse
	return requestJSON(ctx, m.to.Conn(), restored.DeliverSubject, nil, &created, &created.ApiResponse)
}

// sendChunk sends a chunk of a snapshot to the server that restores the stream. That server never answers if it has stopped
// meanwhile, and the other members are waiting for the mover's lock.
func sendChunk(ctx context.Context, conn *nats.Conn, subject string, chunk []byte) error {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	_, err := conn.RequestWithContext(ctx, subject, chunk)
	return err
}

// errCodeStreamExists means that a restore has found the stream. While routes are opening, a server can receive a request
// twice, and then this error arrives before the reply to the first request.
const errCodeStreamExists jetstream.ErrorCode = 10130

// requestJSON sends a request to the JetStream API and decodes the reply. Result must point to the ApiResponse in reply.
// After errCodeStreamExists it waits for a second reply.
func requestJSON(ctx context.Context, conn *nats.Conn, subject string, body, reply any, result *server.ApiResponse) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var text []byte
	if body != nil {
		var err error
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	replies, err := conn.SubscribeSync(conn.NewRespInbox())
	if err != nil {
		return err
	}
	defer func() { _ = replies.Unsubscribe() }()
	if err := conn.PublishRequest(subject, replies.Subject, text); err != nil {
		return err
	}
	var problem error
	for {
		msg, err := replies.NextMsgWithContext(ctx)
		if err != nil {
			return cmp.Or(problem, err)
		}
		result.Error = nil
		if err := json.Unmarshal(msg.Data, reply); err != nil {
			return err
		}
		e := result.Error
		if e == nil {
			return nil
		}
		problem = &jetstream.APIError{Code: e.Code, ErrorCode: jetstream.ErrorCode(e.ErrCode), Description: e.Description}
		if jetstream.ErrorCode(e.ErrCode) != errCodeStreamExists {
			return problem
		}
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, joinDelay)
		defer stop()
	}
}
