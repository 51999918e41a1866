package membership

import (
	"context"
	"time"

	"github.com/grove-coordination/grove/core/internal/question"
	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

// This file keeps the methods with which programs for earlier releases ask another member.

// Ask passes a text to Config.AnswerQuestion of another member. More than cluster.MaxText bytes in the text or the answer
// are an error. Grove itself uses Call.
func (n *Node) Ask(ctx context.Context, id, question string, within time.Duration) (answer string, err error) {
	m, err := n.local.member(id)
	if err != nil {
		return "", err
	}
	request := peer.Request{Kind: peer.RequestAsk, Cluster: n.Cluster(), Member: cluster.Member{ID: id, Addr: question}}
	reply, err := n.Port.AskMember(ctx, m, request, within)
	if err == nil {
		err = errOf(reply)
	}
	return reply.Text, err
}

// Clients asks another member who its clients are.
//
// Deprecated: Use Call.
func (n *Node) Clients(ctx context.Context, id string) ([]byte, error) {
	return n.Call(ctx, id, question.Clients, nil)
}

// Denials asks another member which writes it has refused.
//
// Deprecated: Use Call.
func (n *Node) Denials(ctx context.Context, id string) ([]byte, error) {
	return n.Call(ctx, id, question.Denials, nil)
}

// Vitals asks another member to describe its health.
//
// Deprecated: Use Call.
func (n *Node) Vitals(ctx context.Context, id string) ([]byte, error) {
	return n.Call(ctx, id, question.Vitals, nil)
}

// AskFrontends passes a request about frontends to another member.
//
// Deprecated: Use Call.
func (n *Node) AskFrontends(ctx context.Context, id string, request []byte) ([]byte, error) {
	return n.Call(ctx, id, question.Frontends, request)
}

// AskRevisions asks another member for earlier revisions of keys.
//
// Deprecated: Use Call.
func (n *Node) AskRevisions(ctx context.Context, id string, request []byte) ([]byte, error) {
	return n.Call(ctx, id, question.Revisions, request)
}
