package subtree

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"github.com/grove-coordination/grove/sdk"
)

// guards says how the writes of a plan notice that another client has changed a node.
type guards uint8

const (
	noGuards  guards = iota
	byVersion        // which repeats after a delete and a create
	byZxid           // which needs feature level 3
)

// chooseGuards finds the best check that the cluster has.
func (p *Plan) chooseGuards(ctx context.Context, pairs []*pair) error {
	p.guards = byVersion
	i := slices.IndexFunc(pairs, (*pair).isOverwritten)
	if i < 0 {
		return nil
	}
	level3, err := p.cluster.raisesSequences(ctx, pairs[i].path)
	if level3 {
		p.guards = byZxid
	}
	return err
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

// Fingerprint returns a text that two plans share only if they make the same writes onto the same versions of the nodes.
func (p *Plan) Fingerprint() string {
	sum := sha256.New()
	for _, s := range p.Steps {
		fmt.Fprintf(sum, "%s %q %d\n", s.Do, s.Path, s.repeats)
		if live := s.node.live; live != nil && s.Do != "counter" {
			fmt.Fprintln(sum, live.Stat.Mzxid, live.Stat.Aversion)
		}
		for i := range s.ops {
			op := &s.ops[i]
			fmt.Fprintf(sum, "%d %d %d %#v %t %d\n", op.Kind, op.TTL, op.Sequence, op.ACL, op.Data == nil, len(op.Data))
			sum.Write(op.Data)
		}
	}
	return hex.EncodeToString(sum.Sum(nil))
}
