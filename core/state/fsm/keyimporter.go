package fsm

import (
	"fmt"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// KeyImporter builds the state of a new cluster from keys and leases. The state depends only on them, so all members get the
// same one. It is good only for writing a snapshot.
type KeyImporter struct {
	machine  *Machine
	root     sdk.KeyRoot
	revision int64
}

// NewKeyImporter gives a new machine an empty counted subtree at a revision. Its nodes get the ACL.
func NewKeyImporter(m *Machine, root sdk.KeyRoot, acl []sdk.ACL, revision, zxid, time int64) (*KeyImporter, error) {
	m.Level, m.Zxid, m.Time = feature.Newest, zxid, max(time, 1) // at 0 the clock would not run
	m.Steady, m.Feed = m.Time, feed.NewAfter(m.feedLimits, zxid)
	m.adoptLevel()
	i := &KeyImporter{machine: m, root: root, revision: revision}
	err := i.write(&sdk.Op{Kind: sdk.OpPut, Path: string(root)}).Err()
	if err == nil {
		err = i.write(&sdk.Op{Kind: sdk.OpCountRevisions, Path: string(root)}).Err()
	}
	if err == nil {
		err = i.write(&sdk.Op{Kind: sdk.OpSetACL, Path: string(root), ACL: acl, Version: sdk.AnyVersion}).Err()
	}
	if err != nil || revision < 1 || revision > sdk.MaxRevision {
		return nil, fmt.Errorf("%.100q cannot be the root of keys at revision %d", root, revision)
	}
	tree.PlantRevisions(m.Tree, string(root), sdk.Revisions{Modified: revision})
	return i, nil
}

func (i *KeyImporter) write(op *sdk.Op) (code sdk.Code) {
	m := i.machine
	_, code, m.effects = m.Tree.Write(m.stamp(), superuser, op, m.effects[:0])
	return code
}

// AddLease adds a lease that everybody may use, with a time to live in milliseconds.
func (i *KeyImporter) AddLease(id, ttl int64) error {
	acl := []sdk.ACL{{Perms: sdk.PermWrite, Identity: sdk.Anyone}}
	if code := i.write(&sdk.Op{Kind: sdk.OpGrantLease, Lease: id, TTL: ttl, ACL: acl}); code != sdk.OK {
		return fmt.Errorf("lease %x: %w", id, code)
	}
	return nil
}

// AddKey adds a key with its revisions, after its lease.
func (i *KeyImporter) AddKey(k *sdk.Key) error {
	if k.Key == "" || k.Writes < 1 || k.Created < 1 || k.Created > k.Modified || k.Modified > i.revision || k.Lease < 0 {
		return fmt.Errorf("the key %.100q has impossible revisions", k.Key)
	}
	path := i.root.Path(k.Key)
	for end, depth := len(i.root)+1, 0; end < len(path); end++ { // one put creates only so many parents
		if path[end] != '/' {
			continue
		}
		if depth++; depth%sdk.MaxPutParents == 0 {
			if _, exists := i.machine.Tree.Stat(path[:end]); !exists {
				i.write(&sdk.Op{Kind: sdk.OpPut, Path: path[:end], Parents: sdk.ModeContainer}) // the last put reports a failure
			}
		}
	}
	put := sdk.Op{Kind: sdk.OpPut, Path: path, Data: append([]byte{}, k.Data...), Lease: k.Lease, Parents: sdk.ModeContainer}
	if code := i.write(&put); code != sdk.OK {
		return fmt.Errorf("the key %.100q: %w", k.Key, code)
	}
	tree.PlantRevisions(i.machine.Tree, path, k.Revisions)
	tree.PlantRevisions(i.machine.Tree, string(i.root), sdk.Revisions{Modified: i.revision})
	return nil
}

// AddUsers carries out the requests that give the keys their users, roles and space.
func (i *KeyImporter) AddUsers(requests []access.Request) error {
	m, who := i.machine, []sdk.Identity{sdk.Super, access.KeysFrontend(i.root)}
	for _, r := range requests {
		if r.Keys != i.root && (r.Do != access.AddSpace || r.Path != string(i.root)) {
			return fmt.Errorf("%.40q of %.100q is not about the users of the keys", r.Do, r.Name)
		}
		at := accounts.Place{Stamp: tree.Stamp{Zxid: m.Zxid, Time: m.Time}, Nodes: m.Tree}
		if reply := m.Accounts.Apply(at, who, (&accounts.Change{Request: &r}).Encode()).Reply; reply.Error != "" {
			return fmt.Errorf("the users of the keys: %w", reply.Err())
		}
	}
	return nil
}
