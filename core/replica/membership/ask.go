package membership

import (
	"context"
	"fmt"
	"net"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/question"
)

// Call puts a question to another member; see peer.Port.Call.
func (n *Node) Call(ctx context.Context, id string, name question.Name, body []byte) ([]byte, error) {
	m, err := n.local.member(id)
	if err != nil {
		return nil, err
	}
	return n.Port.Call(ctx, m, name, body)
}

// Link opens a connection for the frontends of this node to those of another member; see peer.Port.LinkTo.
func (n *Node) Link(ctx context.Context, id string) (net.Conn, error) {
	m, err := n.local.member(id)
	if err != nil {
		return nil, err
	}
	return n.Port.LinkTo(ctx, m)
}

// member returns the member that has an id, or an error if there is none.
func (l *local) member(id string) (cluster.Member, error) {
	m, isMember := l.find(id)
	if !isMember {
		return m, fmt.Errorf("%s is not a member", id)
	}
	return m, nil
}
