package membership

import (
	"slices"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

var _ peer.Directory = (*directory)(nil)

// directory tells the port where to look for a member. A wrong address does no harm, because every connection names its
// receiver.
type directory struct {
	members func() []cluster.Member // those in the log
}

// Members implements peer.Directory.
func (d *directory) Members() []cluster.Member { return d.members() }

// Addresses implements peer.Directory. The address in the log comes before that of m, which may be what a leader says about
// itself, from an outdated configuration.
func (d *directory) Addresses(m cluster.Member) (addrs []string) {
	for _, known := range append(d.members(), m) {
		if known.ID == m.ID && !slices.Contains(addrs, known.Addr) {
			addrs = append(addrs, known.Addr)
		}
	}
	return addrs
}
