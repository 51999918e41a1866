package cluster

import (
	"context"
	"encoding/json"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// requestJSON sends a request to the JetStream API and decodes the reply. Result must point to the ApiResponse in reply.
func requestJSON(ctx context.Context, conn *nats.Conn, subject string, body, reply any, result *server.ApiResponse) error {
	ctx, cancel := context.WithTimeout(ctx, formTimeout)
	defer cancel()
	var text []byte
	if body != nil {
		var err error
		if text, err = json.Marshal(body); err != nil {
			return err
		}
	}
	msg, err := conn.RequestWithContext(ctx, subject, text)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(msg.Data, reply); err != nil || result.Error == nil {
		return err
	}
	return &jetstream.APIError{Code: result.Error.Code, ErrorCode: jetstream.ErrorCode(result.Error.ErrCode), Description: result.Error.Description}
}
