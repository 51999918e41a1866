package peer

import (
	"context"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

// VitalsOf asks a member to describe its health. The server's program defines the answer. A member of release 0.2.0 or
// before closes the connection without an answer.
func (p *Port) VitalsOf(ctx context.Context, m cluster.Member) ([]byte, error) {
	return p.readList(ctx, kindVitals, m)
}
