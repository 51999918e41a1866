package http

import (
	"context"
	"net/http"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// ConsumerLister returns the consumers of NATS, shown as JSON. An operator with the right sessions gets all. Another
// caller has logged in to some accounts, and may see the streams of accounts with some IDs.
type ConsumerLister func(ctx context.Context, all bool, accounts []string, streams []int64) (any, error)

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
		return nil, explained(sdk.CodeUnimplemented).saying("this server has no NATS stream: see the keys nats.enabled and nats.jetstream")
	}
	var streams []int64
	all := slices.Contains(me.Rights, access.RightSessions)
	if !all && len(me.Accounts) > 0 {
		if streams, err = visibleStreams(c); err != nil {
			return nil, err
		}
	}
	if me.Token != nil && me.Token.Limit != nil { // the account's consumers on the shared stream may exceed the limit
		me.Accounts = nil
	}
	list, err := h.list(c.ctx, all, me.Accounts, streams)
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
