package jsapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// CreateConsumer asks for a consumer. An error of JetStream is a [*server.ApiError].
func CreateConsumer(ctx context.Context, conn *nats.Conn, request server.CreateConsumerRequest) error {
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
	return !LacksServers(err) && !server.IsNatsErr(refusal, server.JSClusterNotAvailErr, server.JSClusterNotActiveErr,
		server.JSClusterNotLeaderErr, server.JSNotEnabledErr, server.JSNotEnabledForAccountErr, server.JSStreamNotFoundErr,
		server.JSStreamOfflineErr)
}

// LacksServers reports whether NATS has found too few servers for a consumer's replicas. A server that has just returned
// can still count as offline.
func LacksServers(err error) bool { return server.IsNatsErr(err, server.JSInsufficientResourcesErr) }
