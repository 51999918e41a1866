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
	m, err := n.member(id)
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

// Link opens a connection for the frontends of this node to those of another member; see peer.Port.LinkTo.
func (n *Node) Link(ctx context.Context, id string) (net.Conn, error) {
	m, err := n.member(id)
	if err != nil {
		return nil, err
	}
	return n.Port.LinkTo(ctx, m)
}

// Clients asks another member who its clients are; see peer.Port.ClientsOf.
func (n *Node) Clients(ctx context.Context, id string) ([]byte, error) {
	m, err := n.member(id)
	if err != nil {
		return nil, err
	}
	return n.Port.ClientsOf(ctx, m)
}

// Denials asks another member which writes it has refused; see peer.Port.DenialsOf.
func (n *Node) Denials(ctx context.Context, id string) ([]byte, error) {
	m, err := n.member(id)
	if err != nil {
		return nil, err
	}
	return n.Port.DenialsOf(ctx, m)
}

// Vitals asks another member to describe its health; see peer.Port.VitalsOf.
func (n *Node) Vitals(ctx context.Context, id string) ([]byte, error) {
	m, err := n.member(id)
	if err != nil {
		return nil, err
	}
	return n.Port.VitalsOf(ctx, m)
}

// AskFrontends passes a request about frontends to another member; see peer.Port.AskFrontends.
func (n *Node) AskFrontends(ctx context.Context, id string, request []byte) ([]byte, error) {
	m, err := n.member(id)
	if err != nil {
		return nil, err
	}
	return n.Port.AskFrontends(ctx, m, request)
}

func (n *Node) member(id string) (cluster.Member, error) {
	m, isMember := n.find(id)
	if !isMember {
		return m, fmt.Errorf("%s is not a member", id)
	}
	return m, nil
}

// answerQuestion has the state machine answer.
func (n *Node) answerQuestion(ctx context.Context, m cluster.Member) peer.Reply {
	if reply, refused := n.refuseOtherNode(m.ID); refused {
		return reply
	}
	return peer.Reply{Kind: peer.Done, Text: n.AnswerQuestion(ctx, m.Addr)}
}
