package etcdexport

import (
	"fmt"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

// These are the defaults of etcd's --quota-backend-bytes and --max-request-bytes.
const (
	defaultQuota      = 2 << 30
	defaultMaxRequest = 1536 << 10
)

// Report says what a snapshot has, and what it lacks.
type Report struct {
	Snapshot string   `json:"snapshot"` // the file
	Bytes    int64    `json:"bytes"`
	Revision int64    `json:"revision"` // at which etcd starts
	Keys     int64    `json:"keys"`
	Leases   int64    `json:"leases"`
	Users    int64    `json:"users"`
	Roles    int64    `json:"roles"`
	Open     bool     `json:"open"` // etcd will ask for no login
	Warnings []string `json:"warnings"`
}

func newReport(file string, size int64, db *database) *Report {
	return &Report{
		Snapshot: file, Bytes: size, Revision: db.revision, Keys: int64(len(db.keys)), Leases: int64(len(db.leases)),
		Users: int64(len(db.users.byName)), Roles: int64(len(db.users.roles)), Open: !db.users.enabled,
	}
}

func (r *Report) warn(format string, args ...any) {
	r.Warnings = append(r.Warnings, fmt.Sprintf(format, args...))
}

func (r *Report) warnOfClients(nodes *survey, complete bool) {
	if complete {
		r.warn("earlier revisions are left out: a watcher that is behind gets 'compacted', and has to read its keys again")
		return
	}
	r.warn("earlier revisions are left out: every watcher gets 'compacted', and has to read its keys again")
	if len(nodes.leases) > 0 {
		r.warn("the leases have new IDs, so their holders lose them; if the data have every write of the cluster, --complete keeps them")
	}
}

func (r *Report) warnOfNodes(nodes *survey) {
	if len(nodes.expiring) > 0 {
		keys := sample{len(nodes.expiring), slices.Min(slices.Collect(maps.Keys(nodes.expiring)))}
		r.warn("keys that are ephemeral or have a time to live get a lease that nobody renews: %s", keys)
	}
	if nodes.others.count > 0 {
		r.warn("nodes that are no keys of this root are left out: %s", nodes.others)
	}
	if nodes.validators.count > 0 {
		r.warn("validators are left out, so etcd accepts every value: %s", nodes.validators)
	}
}

func (r *Report) warnOfAccess(u *users, counts core.AccountCounts) {
	if counts.Accounts > 0 {
		r.warn("Grove's own accounts are left out with their roles, and cannot log in to etcd: %d", counts.Accounts)
	}
	if others := counts.KeyAccounts - len(u.byName); others > 0 {
		r.warn("etcd's users that are not enabled for this root are left out with their roles: %d", others)
	}
	if len(u.lockedOut) > 0 {
		r.warn("etcd cannot check passwords that were set at Grove; use --passwords, or 'etcdctl user passwd' at etcd, for %q", u.lockedOut)
	}
	if len(u.changed) > 0 {
		r.warn("--passwords gives these users other passwords than they have at Grove: %q", u.changed)
	}
	const lacks = "ACLs, spaces, quotas and tokens are left out"
	if u.enabled {
		r.warn("%s: only etcd's roles protect the keys", lacks)
	} else {
		r.warn("%s, and no users are enabled: the keys will be OPEN to every client of etcd until 'etcdctl auth enable'", lacks)
	}
}

func (r *Report) warnOfSizes(keys []sdk.Key) {
	largest := 0
	for _, key := range keys {
		largest = max(largest, len(key.Key)+len(key.Data))
	}
	if largest > defaultMaxRequest {
		r.warn("a key with its value has %d bytes: clients can write it again only if etcd's --max-request-bytes is higher", largest)
	}
	if r.Bytes > defaultQuota/2 {
		r.warn("the snapshot has %d bytes: etcd refuses writes when it grows to --quota-backend-bytes, by default %d", r.Bytes, int64(defaultQuota))
	}
}

// sample counts names, and keeps the first.
type sample struct {
	count int
	first string
}

func (s *sample) add(name string) {
	if s.count == 0 {
		s.first = name
	}
	s.count++
}

// String implements fmt.Stringer.
func (s sample) String() string { return fmt.Sprintf("%d, such as %.200q", s.count, s.first) }
