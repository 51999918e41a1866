package subtree

import (
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// guards says how the writes of a plan notice that another client has changed a node.
type guards uint8

const (
	noGuards  guards = iota
	byVersion        // which repeats after a delete and a create
	byZxid           // which ZooKeeper lacks
)

// chooseGuards finds the best check that the cluster has.
func (p *Plan) chooseGuards() {
	p.guards = byVersion
	if p.cluster.kinds {
		p.guards = byZxid
	}
}

func (p *pair) isOverwritten() bool { return p.change == set || p.change == replace }

// guard returns the checks that precede the write of a node. A node of the largest size leaves no room for one, so only its
// version guards it.
func (p *Plan) guard(n *pair) []sdk.Op {
	if p.guards != byZxid || !n.isOverwritten() || 2*len(n.path)+len(n.copied.Data) > batchBytes {
		return nil
	}
	n.needs |= sdk.PermRead
	return []sdk.Op{{Kind: sdk.OpCheckZxid, Path: n.path, Zxid: n.live.Stat.Mzxid}}
}

// Review returns the identity of the plan.
func (p *Plan) Review() *Review {
	r := NewReview()
	for _, s := range p.Steps {
		live := s.node.live
		r.AddRead(s.Path, live)
		if parent := s.node.parent; s.Do == "create" && parent != nil && parent.live != nil {
			r.AddParent(parent.live.Stat)
		}
		if s.Do == "counter" {
			live = nil
		}
		r.AddWrite(fmt.Sprint(s.Do, s.repeats), live, s.ops)
	}
	return r
}
