package http

import (
	"context"
	"net/http"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// ConsumerLister returns the subscriptions and the JetStream consumers that a caller may see, shown as JSON.
type ConsumerLister func(ctx context.Context, v ConsumerViewer) (any, error)

// ConsumerViewer describes that caller.
type ConsumerViewer struct {
	All      bool           // it is an operator with the right sessions, and needs no other field
	Who      []sdk.Identity // nil unless it has logged in to an account
	Accounts []string       // whose consumers it sees on the shared stream
	Streams  []int64        // the IDs of the streams of accounts that it may see
}

var errNoConsumers = &failure{http.StatusServiceUnavailable, "Busy", "the NATS frontend of this server does not answer: see /v1/frontends"}

// consumers lists the consumers of NATS.
type consumers struct {
	list ConsumerLister // may be nil
}

func (h consumers) routes() []route { return []route{{"GET /v1/consumers", "", plain, h.getConsumers}} }

// getConsumers answers with the consumers that the caller may see.
func (h consumers) getConsumers(c *call) (any, error) {
	me, err := standingOf(c)
	if err != nil {
		return nil, err
	}
	if h.list == nil {
		return nil, explained(sdk.CodeUnimplemented).saying("this server runs no NATS frontend: see the key nats.enabled")
	}
	v := ConsumerViewer{All: slices.Contains(me.Rights, access.RightSessions)}
	if !v.All && len(me.Accounts) > 0 {
		if v.Who, err = c.identities(); err != nil {
			return nil, err
		}
		if v.Streams, err = visibleStreams(c); err != nil {
			return nil, err
		}
	}
	if me.Token == nil || me.Token.Limit == nil { // the account's consumers on the shared stream may exceed a limit
		v.Accounts = me.Accounts
	}
	list, err := h.list(c.ctx, v)
	if err != nil {
		return nil, errNoConsumers
	}
	return list, nil
}

// visibleStreams returns the IDs of the streams of accounts that the caller has or manages.
func visibleStreams(c *call) (ids []int64, err error) {
	for request := (access.Request{Do: access.ListStreams}); ; {
		reply, err := askAccess(c, request)
		if err != nil && explained(err).name == "Unimplemented" { // the feature level has no such streams
			return nil, nil
		} else if err != nil {
			return nil, err
		}
		for _, s := range reply.Streams {
			ids = append(ids, s.ID)
		}
		if reply.Next == "" {
			return ids, nil
		}
		request.After = reply.Next
	}
}
