package peer

import (
	"errors"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

var errRetired = errors.New("this member is retired, and connects to no other member")

// retiredAdvice is the next step when a member of a retired cluster connects. An earlier release never retires.
const retiredAdvice = "Its cluster is retired, because a rescue has replaced it. If this warning lasts, that server may still serve " +
	"old data: stop it"

// SetRetired tells the port how to recognize a cluster that a rescue has replaced. A member of a retired cluster still
// answers, and opens no connections.
func (p *Port) SetRetired(is func(cluster.ID) bool) { p.retired.Store(&is) }

func (p *Port) isRetired(id cluster.ID) bool {
	is := p.retired.Load()
	return is != nil && (*is)(id)
}

// StrangerAdvice returns the next step for the member of LastStranger, or "" if the port does not know its cluster.
func (p *Port) StrangerAdvice() string {
	if s := p.stranger.Load(); s != nil && p.isRetired(s.cluster) {
		return retiredAdvice
	}
	return ""
}
