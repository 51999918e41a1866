package membership

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// Ask puts a question to the state machine of another member. Question and answer have at most cluster.MaxText bytes.
func (n *Node) Ask(ctx context.Context, id, question string, within time.Duration) (answer string, err error) {
	return callMember(ctx, n, id, func(ctx context.Context, m cluster.Member) (string, error) {
		request := peer.Request{Kind: peer.RequestAsk, Cluster: n.Cluster(), Member: cluster.Member{ID: id, Addr: question}}
		reply, err := n.Port.AskMember(ctx, m, request, within)
		if err == nil {
			err = errOf(reply)
		}
		return reply.Text, err
	})
}

// Link opens a connection for the frontends of this node to those of another member; see peer.Port.LinkTo.
func (n *Node) Link(ctx context.Context, id string) (net.Conn, error) {
	return callMember(ctx, n, id, n.Port.LinkTo)
}

// Clients asks another member who its clients are; see peer.Port.ClientsOf.
func (n *Node) Clients(ctx context.Context, id string) ([]byte, error) {
	return callMember(ctx, n, id, n.Port.ClientsOf)
}

// Denials asks another member which writes it has refused; see peer.Port.DenialsOf.
func (n *Node) Denials(ctx context.Context, id string) ([]byte, error) {
	return callMember(ctx, n, id, n.Port.DenialsOf)
}

// Vitals asks another member to describe its health; see peer.Port.VitalsOf.
func (n *Node) Vitals(ctx context.Context, id string) ([]byte, error) {
	return callMember(ctx, n, id, n.Port.VitalsOf)
}

// AskFrontends passes a request about frontends to another member; see peer.Port.AskFrontends.
func (n *Node) AskFrontends(ctx context.Context, id string, request []byte) ([]byte, error) {
	return callMember(ctx, n, id, func(ctx context.Context, m cluster.Member) ([]byte, error) {
		return n.Port.AskFrontends(ctx, m, request)
	})
}

// AskRevisions asks another member for earlier revisions of keys; see peer.Port.AskRevisions.
func (n *Node) AskRevisions(ctx context.Context, id string, request []byte) ([]byte, error) {
	return callMember(ctx, n, id, func(ctx context.Context, m cluster.Member) ([]byte, error) {
		return n.Port.AskRevisions(ctx, m, request)
	})
}

// callMember calls the member that has an id, or returns an error if there is none.
func callMember[T any](ctx context.Context, n *Node, id string, call func(context.Context, cluster.Member) (T, error)) (none T, err error) {
	m, isMember := n.local.find(id)
	if !isMember {
		return none, fmt.Errorf("%s is not a member", id)
	}
	return call(ctx, m)
}
