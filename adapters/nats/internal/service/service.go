package service

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/sdk"
)

// Clients find the service under this name with $SRV.PING, $SRV.INFO and $SRV.STATS.
const (
	serviceName    = "grove"
	serviceVersion = "1.0.0" // the version of the format of requests and replies
)

// requestTimeout is how long the Grove server may take to answer.
const requestTimeout = 5 * time.Second

// Config describes the service.
type Config struct {
	Prefix   string                        // of the endpoints' subjects
	Metadata map[string]string             // is shown by $SRV.INFO
	Status   func(ctx context.Context) any // returns the reply of the endpoint status, which must marshal to JSON

	Requests   bool // enables get, list, set, delete and multi
	Host       sdk.Host
	Visibility message.Visibility

	Log *slog.Logger
}

// Start answers requests on a connection, also after it has reconnected, until stop is called.
func Start(ctx context.Context, conn *nats.Conn, c Config) (stop func(), err error) {
	status := func() any {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		return c.Status(ctx)
	}
	service, err := micro.AddService(conn, micro.Config{
		Name: serviceName, Version: serviceVersion, Description: "changes of the Grove tree on NATS", Metadata: c.Metadata,
		StatsHandler: func(e *micro.Endpoint) any {
			if e.Name == "status" {
				return status()
			}
			return nil
		},
		ErrorHandler: func(_ micro.Service, e *micro.NATSError) {
			c.Log.Warn("error of the NATS service", "subject", e.Subject, "error", e.Description)
		},
	})
	if err != nil {
		return nil, fmt.Errorf("service: %w", err)
	}
	endpoints := map[string]micro.HandlerFunc{"status": func(r micro.Request) { respond(r, status()) }}
	session := &sharedSession{host: c.Host}
	if c.Requests {
		h := &handler{ctx: ctx, host: c.Host, session: session, visibility: c.Visibility}
		endpoints["get"], endpoints["list"], endpoints["set"] = h.get, h.list, h.set
		endpoints["delete"], endpoints["multi"] = h.delete, h.multi
	}
	for name, handler := range endpoints {
		if err = service.AddEndpoint(name, handler, micro.WithEndpointSubject(c.Prefix+"."+name)); err != nil {
			break
		}
	}
	stop = func() { _ = service.Stop(); session.close(ctx) }
	if err != nil {
		stop()
		return nil, fmt.Errorf("service: %w", err)
	}
	return stop, nil
}

// respond sends a reply as JSON. If NATS rejects the reply, it sends an error instead.
func respond(r micro.Request, reply any) {
	body, err := json.Marshal(reply)
	if err != nil {
		panic(fmt.Sprintf("nats: cannot write a reply as JSON: %v", err))
	}
	if err := r.Respond(body); err != nil {
		respondError(r, sdk.CodeSystemError, fmt.Sprintf("cannot send a reply of %d bytes: %v", len(body), err))
	}
}

// respondError sends ZooKeeper's error code and a text, both in the error headers of NATS and in the body.
func respondError(r micro.Request, code sdk.Code, text string) {
	_ = r.Error(strconv.FormatInt(int64(code), 10), text, errorBody(code, text)) // the client may have gone
}

// ErrorReply returns the reply that the service sends for an error, for an endpoint that has its own subscription.
func ErrorReply(code sdk.Code, text string) *nats.Msg {
	return &nats.Msg{Data: errorBody(code, text), Header: nats.Header{
		micro.ErrorCodeHeader: {strconv.FormatInt(int64(code), 10)}, micro.ErrorHeader: {text},
	}}
}

func errorBody(code sdk.Code, text string) []byte {
	var reply struct {
		Error struct {
			Code sdk.Code `json:"code"`
			Text string   `json:"text"`
		} `json:"error"`
	}
	reply.Error.Code, reply.Error.Text = code, text
	body, err := json.Marshal(reply)
	if err != nil {
		panic(fmt.Sprintf("nats: cannot write an error as JSON: %v", err))
	}
	return body
}
