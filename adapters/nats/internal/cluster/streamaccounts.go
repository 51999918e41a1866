package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// A server fails to make its copy of a stream whose NATS account it does not know, and does not try again. So a member
// introduces a stream account to the others before it gives them copies.

// introduceSubject, followed by a member's id, is the subject on which that member takes the name of a stream account.
const introduceSubject = "_GROVE_INBOX.members.home."

// acceptAccounts opens the stream accounts that other members introduce, until the connection is closed.
func (c *Cluster) acceptAccounts(conn *nats.Conn) error {
	_, err := conn.Subscribe(introduceSubject+c.self, func(request *nats.Msg) {
		id, ok := embedded.StreamID(string(request.Data))
		if !ok || request.Subject != request.Sub.Subject { // a client can have a stream's messages sent here
			return
		}
		if members := request.Header.Values(fenceHeader); len(members) > 0 {
			c.fenceLocally(members)
		}
		if _, err := c.server.StreamAccounts().Open(id); err == nil {
			_ = request.Respond(nil) // the other member asks again
		}
	})
	return err
}

// Introduce returns nil when all connected members know a stream account.
func (c *Cluster) Introduce(ctx context.Context, account *embedded.StreamAccount) error {
	return c.introduceTo(ctx, c.Servers(ctx), account, nil)
}

func (c *Cluster) introduceTo(ctx context.Context, members []string, account *embedded.StreamAccount, header nats.Header) error {
	ctx, cancel := context.WithTimeout(ctx, jsapi.RequestTimeout)
	defer cancel()
	for _, member := range members {
		if member == c.self {
			continue
		}
		_, err := c.roll.conn.RequestMsgWithContext(ctx, &nats.Msg{Subject: introduceSubject + member, Header: header, Data: []byte(account.Name)})
		if err != nil {
			return waiting{fmt.Errorf("%s does not know the stream yet: %w", member, err)}
		}
	}
	return nil
}

// CreateInAccount calls create to make the stream of an account with the wanted replicas, or else with those of the
// connected members. It tries all first, because with fewer NATS may choose a member that it has not missed yet.
func (c *Cluster) CreateInAccount(ctx context.Context, account *embedded.StreamAccount, want int, create func(replicas int) error) error {
	if err := c.Introduce(ctx, account); err != nil {
		return err
	}
	err := create(want)
	if problem, ok := errors.AsType[*jetstream.APIError](err); ok && problem.ErrorCode == errCodeNoPeers {
		return c.ChooseReplicas(ctx, create)
	}
	return err
}

// MayBeMoving reports whether a connected member may still move a stream into the NATS cluster. It also does so if this
// server cannot tell.
func (c *Cluster) MayBeMoving(ctx context.Context) bool {
	all, servers := c.callRoll(ctx), c.Servers(ctx)
	return len(servers) == 0 || len(all) < len(servers) || !c.server.NATS.JetStreamIsCurrent() ||
		all.any(func(p presence) bool { return p.Own || p.Busy })
}

// WithChangesAfter returns another member whose change log has all changes after a zxid, or "".
func (c *Cluster) WithChangesAfter(ctx context.Context, zxid int64) string {
	others := c.callRoll(ctx)[1:]
	if i := slices.IndexFunc(others, func(p presence) bool { return p.Floor <= zxid }); i >= 0 {
		return others[i].ID
	}
	return ""
}

// MoveLead asks the leader of a stream to hand over to a member.
func MoveLead(ctx context.Context, js jetstream.JetStream, stream, member string) error {
	var reply server.JSApiStreamLeaderStepDownResponse
	request := server.JSApiLeaderStepdownRequest{Placement: &server.Placement{Preferred: member}}
	return requestJSON(ctx, js.Conn(), fmt.Sprintf(server.JSApiStreamLeaderStepDownT, stream), request, &reply, &reply.ApiResponse)
}

// streamIDs returns the IDs of the stream accounts that the server must know before it takes part in the NATS cluster.
func (m *Member) streamIDs(ctx context.Context) []int64 {
	if m.config.StreamIDs == nil {
		return nil
	}
	return m.config.StreamIDs(ctx)
}
