package jsapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// CreateConsumer creates a consumer that a client already uses. An error of JetStream is a [*server.ApiError].
//
// The stream can have fewer replicas than the consumer asks for, because a member is away or a restored cluster is smaller.
// The consumer then gets as many replicas as the stream has, now and later.
func CreateConsumer(ctx context.Context, conn *nats.Conn, request server.CreateConsumerRequest, log *slog.Logger) error {
	err := sendCreate(ctx, conn, request)
	if wanted := request.Config.Replicas; wanted > 1 && (IsRefusal(err) || lacksServers(err)) {
		request.Config.Replicas = 0
		err = sendCreate(ctx, conn, request)
		if err == nil {
			log.Warn("a consumer asks for more replicas than the new stream has: it gets those of the stream, and its program must leave num_replicas out",
				"consumer", request.Config.Name, "replicas", wanted)
		}
	}
	return err
}

func sendCreate(ctx context.Context, conn *nats.Conn, request server.CreateConsumerRequest) error {
	if request.Action == server.ActionUpdate {
		request.Action = server.ActionCreateOrUpdate
	}
	data, err := json.Marshal(request)
	if err != nil {
		return err
	}
	reply, err := conn.RequestWithContext(ctx, fmt.Sprintf("%s.CONSUMER.CREATE.%s.%s", server.JSApiPrefix, request.Stream, request.Config.Name), data)
	if err != nil {
		return err
	}
	var response server.ApiResponse
	if err := json.Unmarshal(reply.Data, &response); err != nil {
		return err
	}
	return response.ToError()
}

// IsRefusal reports whether another attempt to create a consumer would fail too.
func IsRefusal(err error) bool {
	var refusal *server.ApiError
	if !errors.As(err, &refusal) {
		return errors.Is(err, nats.ErrMaxPayload)
	}
	return !lacksServers(err) && !server.IsNatsErr(refusal, server.JSClusterNotAvailErr, server.JSClusterNotActiveErr,
		server.JSClusterNotLeaderErr, server.JSNotEnabledErr, server.JSNotEnabledForAccountErr, server.JSStreamNotFoundErr,
		server.JSStreamOfflineErr)
}

// lacksServers reports whether NATS has found too few servers for a consumer's replicas. A server that has just returned
// can still count as offline.
func lacksServers(err error) bool { return server.IsNatsErr(err, server.JSInsufficientResourcesErr) }
