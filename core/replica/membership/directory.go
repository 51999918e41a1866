package membership

import (
	"slices"
	"sync"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/peer"
)

var _ peer.Directory = (*directory)(nil)

// directory tells the port where to look for a member. A wrong address does no harm, because every connection names its
// receiver.
type directory struct {
	members func() []cluster.Member // those in the log

	mu        sync.Mutex       // guards preferred
	preferred []cluster.Member // addresses from the configuration that the log may lack, see addresses.go
}

// prefer puts the addresses of these members before those in the log.
func (d *directory) prefer(members []cluster.Member) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.preferred = slices.Clone(members)
}

// forget ends that for one member.
func (d *directory) forget(id string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.preferred = slices.DeleteFunc(d.preferred, func(m cluster.Member) bool { return m.ID == id })
}

// Members implements peer.Directory.
func (d *directory) Members() []cluster.Member { return d.members() }

// Addresses implements peer.Directory. The address in the log comes before that of m, which may be what a leader says about
// itself, from an outdated configuration.
func (d *directory) Addresses(m cluster.Member) (addrs []string) {
	inLog := d.members()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, known := range slices.Concat(d.preferred, inLog, []cluster.Member{m}) {
		if known.ID == m.ID && !slices.Contains(addrs, known.Addr) {
			addrs = append(addrs, known.Addr)
		}
	}
	return addrs
}
