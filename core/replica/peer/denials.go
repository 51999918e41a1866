package peer

import (
	"context"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// DenialsOf asks a member which writes it has refused. The answer is in the words of the state machine. A member of release
// 0.2.0 or before closes the connection without an answer.
func (p *Port) DenialsOf(ctx context.Context, m cluster.Member) ([]byte, error) {
	return p.readList(ctx, kindDenials, m)
}
