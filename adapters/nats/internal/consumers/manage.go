package consumers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/sdk"
)

// ManageSubjects follows the prefix of the service in the requests that [Inspector.ManageHandler] answers.
const ManageSubjects = ".consumer.*"

// selection is the body of those requests. An empty field selects all.
type selection struct {
	Stream *int64 `json:"stream"` // 0 for the shared one
	Name   string `json:"name"`
}

// ManageHandler returns what answers the requests consumer.list and consumer.remove for the viewer of a connection.
func (in *Inspector) ManageHandler(ctx context.Context, viewer func(context.Context) (Viewer, error)) nats.MsgHandler {
	return in.paced(ctx, func(request *nats.Msg) *nats.Msg {
		var which selection
		if len(request.Data) > 0 && json.Unmarshal(request.Data, &which) != nil {
			return service.ErrorReply(sdk.CodeBadArguments, `the request is no JSON such as {"stream":0,"name":"worker"}`)
		}
		ctx, cancel := context.WithTimeout(ctx, 2*listTimeout)
		defer cancel()
		v, err := viewer(ctx)
		switch {
		case err != nil:
			return service.ErrorReply(sdk.CodeConnectionLoss, err.Error())
		case strings.HasSuffix(request.Subject, ".list"):
			return in.answerList(ctx, v, which)
		case strings.HasSuffix(request.Subject, ".remove"):
			return in.answerRemove(ctx, v, which)
		}
		return service.ErrorReply(sdk.CodeUnimplemented, "the requests are consumer.list and consumer.remove")
	})
}

func (in *Inspector) answerList(ctx context.Context, v Viewer, which selection) *nats.Msg {
	reply := struct {
		Listing
		DeleteIn string `json:"delete_in,omitempty"` // the stream in which the client must delete its consumers itself
	}{Listing: in.list(ctx, v, which)}
	if v.Shared {
		reply.DeleteIn = in.Name
	}
	body, _ := json.Marshal(reply) // cannot fail
	return &nats.Msg{Data: body}
}

// answerRemove deletes a consumer that the viewer may see. A consumer of another gets the same error as a missing one.
func (in *Inspector) answerRemove(ctx context.Context, v Viewer, which selection) *nats.Msg {
	if v.Shared { // only NATS knows the permissions of this client
		return service.ErrorReply(sdk.CodeNoAuth, "a client without an account deletes its consumers through JetStream")
	}
	if which.Stream == nil || which.Name == "" {
		return service.ErrorReply(sdk.CodeBadArguments, "the request needs stream and name")
	}
	err := in.remove(ctx, v, which)
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		return service.ErrorReply(sdk.CodeNoNode, fmt.Sprintf("you have no consumer %.255q in this stream", which.Name))
	} else if err != nil {
		return service.ErrorReply(sdk.CodeConnectionLoss, err.Error())
	}
	return &nats.Msg{Data: []byte("{}")}
}

func (in *Inspector) remove(ctx context.Context, v Viewer, which selection) error {
	streams, err := in.streamsOf(ctx, v, which)
	if err != nil {
		return err
	}
	if len(streams) == 0 {
		return jetstream.ErrConsumerNotFound
	}
	visible, err := in.listStream(ctx, streams[0], v)
	if !slices.ContainsFunc(visible, func(l Lag) bool { return l.Name == which.Name }) {
		if err != nil {
			return err
		}
		return jetstream.ErrConsumerNotFound
	}
	err = streams[0].JetStream.DeleteConsumer(ctx, in.Name, which.Name)
	if err == nil {
		in.Log.Info("a NATS consumer is removed", "consumer", which.Name, "stream", streams[0].ID, "by", v.Login)
	}
	return err
}
