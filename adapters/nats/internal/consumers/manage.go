package consumers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/sdk"
)

// ManageSubjects follows the prefix of the service in the requests that [Manager.Handler] answers.
const ManageSubjects = ".consumer.*"

// selection is the body of those requests. An empty field selects all.
type selection struct {
	Stream        *int64 `json:"stream"`        // only JetStream consumers; 0 for the shared stream
	Subscriptions bool   `json:"subscriptions"` // only subscriptions
	ID            int64  `json:"id"`            // only this subscription
	Name          string `json:"name"`

	// A request to seek has one of these.
	Skip bool  `json:"skip"`
	Zxid int64 `json:"zxid"`
	Time int64 `json:"time"` // milliseconds since 1970
}

// Manager lists and changes the subscriptions and the JetStream consumers of a viewer. Many goroutines may use it at once.
type Manager struct {
	Host      sdk.Host   // has the spaces too
	Frontend  string     // see sdk.Subscriber
	Inspector *Inspector // nil without JetStream
	Prefix    string     // of the subjects of changes
	Log       *slog.Logger
}

// Handler returns what answers the requests consumer.list, consumer.remove and consumer.seek for the viewer of a connection.
func (m *Manager) Handler(ctx context.Context, viewer func(context.Context) (Viewer, error)) nats.MsgHandler {
	return paced(ctx, m.Prefix, func(request *nats.Msg) *nats.Msg {
		var which selection
		if len(request.Data) > 0 && json.Unmarshal(request.Data, &which) != nil {
			return service.ErrorReply(sdk.CodeBadArguments, `the request is no JSON such as {"name":"worker"}`)
		}
		ctx, cancel := context.WithTimeout(ctx, 2*listTimeout)
		defer cancel()
		v, err := viewer(ctx)
		switch {
		case err != nil:
			return service.ErrorReply(sdk.CodeConnectionLoss, err.Error())
		case which.Stream != nil && (which.ID != 0 || which.Subscriptions):
			return service.ErrorReply(sdk.CodeBadArguments, "a subscription has no stream")
		case strings.HasSuffix(request.Subject, ".list"):
			return m.answerList(ctx, v, which)
		case strings.HasSuffix(request.Subject, ".remove") && which.ID != 0:
			return m.removeSubscription(ctx, v, which.ID)
		case strings.HasSuffix(request.Subject, ".remove"):
			return m.removeConsumer(ctx, v, which)
		case strings.HasSuffix(request.Subject, ".seek"):
			return m.seek(ctx, v, which)
		}
		return service.ErrorReply(sdk.CodeUnimplemented, "the requests are consumer.list, consumer.remove and consumer.seek")
	})
}

// List returns the JetStream consumers that a viewer may see, and some subscriptions.
func (m *Manager) List(ctx context.Context, v Viewer, subscriptions []sdk.Subscription) Listing {
	return m.list(ctx, v, selection{}, subscriptions)
}

func (m *Manager) list(ctx context.Context, v Viewer, which selection, subscriptions []sdk.Subscription) (list Listing) {
	if m.Inspector != nil && which.ID == 0 && !which.Subscriptions {
		list = m.Inspector.list(ctx, v, which)
	}
	list.Consumers = append([]Lag{}, list.Consumers...)
	seen := map[int64]bool{}
	for _, s := range subscriptions {
		if !seen[s.ID] && (which.ID == 0 || which.ID == s.ID) {
			list.Consumers = append(list.Consumers, lagOf(s))
		}
		seen[s.ID] = true
	}
	list.sort()
	return list
}

func (m *Manager) answerList(ctx context.Context, v Viewer, which selection) *nats.Msg {
	var subscriptions []sdk.Subscription
	var err error
	if which.Stream == nil {
		subscriptions, err = m.Subscriptions(ctx, v.Who, sdk.SubscriptionCommand{Name: which.Name})
	}
	reply := struct {
		Listing
		DeleteIn string `json:"delete_in,omitempty"` // the stream in which the client must delete its consumers itself
	}{Listing: m.list(ctx, v, which, subscriptions)}
	reply.NoteFailure(err)
	if v.Shared && m.Inspector != nil {
		reply.DeleteIn = m.Inspector.Name
	}
	return replyOf(reply)
}

// NoteFailure notes why the list lacks subscriptions, unless the error is nil.
func (l *Listing) NoteFailure(err error) {
	if err != nil {
		l.Note = "the subscriptions cannot be read now: " + err.Error()
	}
}

func replyOf(v any) *nats.Msg {
	body, _ := json.Marshal(v) // cannot fail
	return &nats.Msg{Data: body}
}

// removeConsumer deletes a JetStream consumer that the viewer may see. That of another gets the same error as a missing one.
func (m *Manager) removeConsumer(ctx context.Context, v Viewer, which selection) *nats.Msg {
	if which.Stream == nil || which.Name == "" {
		return service.ErrorReply(sdk.CodeBadArguments, "the request needs id, or stream and name")
	}
	if v.Shared { // only NATS knows the permissions of this client
		return service.ErrorReply(sdk.CodeNoAuth, "a client without an account deletes its consumers through JetStream")
	}
	var err error = jetstream.ErrConsumerNotFound
	if m.Inspector != nil {
		err = m.Inspector.remove(ctx, v, which)
	}
	if errors.Is(err, jetstream.ErrConsumerNotFound) {
		return service.ErrorReply(sdk.CodeNoNode, fmt.Sprintf("you have no consumer %.255q in this stream", which.Name))
	} else if err != nil {
		return service.ErrorReply(sdk.CodeConnectionLoss, err.Error())
	}
	return replyOf(struct{}{})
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
		return cmp.Or[error](err, jetstream.ErrConsumerNotFound)
	}
	err = streams[0].JetStream.DeleteConsumer(ctx, in.Name, which.Name)
	if err == nil {
		in.Log.Info("a NATS consumer is removed", "consumer", which.Name, "stream", streams[0].ID, "by", v.Login)
	}
	return err
}
