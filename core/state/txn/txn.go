package txn

import "github.com/grove-coordination/grove/sdk"

// Kind says what a transaction is for. The numbers are only appended to: they are in the log.
type Kind uint8

// The kinds of transaction.
const (
	Open      Kind = 1 + iota // make a session; its id is made when the record is applied
	Resume                    // take up a session that exists
	Write                     // one write of a session: create to multi, sync, closeSession
	Expire                    // the leader ends a session whose time-out has passed
	Sweep                     // the leader removes a container or a node with a time to live whose end has come
	Announce                  // a node tells where it listens for clients
	Discard                   // the leader removes a node that nobody needs under the rules there are
	Raise                     // from here on the log may have what belongs to a feature level; the first kind of level 2
	Compare                   // every node computes a digest of its state as of this entry
	Digest                    // a node tells its digest
	Continue                  // zxids continue above a zxid, which may come from elsewhere
	Migrate                   // a step of a migration from a ZooKeeper ensemble
	Import                    // sessions and nodes of the ensemble
	Follow                    // transactions of the ensemble, in their order
	Renew                     // give a session another password or, without one, end that its old one counts
	Invite                    // observers of whom a reconfiguration makes voters get their votes when they have the log
	Hold                      // a reconfiguration begins or ends: /zookeeper/config is written once for all its steps
	Clock                     // the steady time of the leader when it proposed the entry; the last record of the entry
	Restore                   // the cluster has gone back to a backup, and counted subtrees skip revisions; of level 3
	Access                    // a change of the accounts, roles, tokens or spaces; of level 4
	Lapse                     // the leader ends leases, or notes when they end; of level 4
	Trim                      // the leader says how much room the history has, and lets it delete old entries; of level 5
	Claim                     // a server says as which user the client of a session has logged in; of level 5
	Reserve                   // the leader says where the memory for data ends; of level 6
	Admit                     // a Claim that fails if the user has too many sessions; of level 6
	Subscribe                 // a change of a durable subscription; of level 9
	Publish                   // an Announce that also asks for the members' addresses in /zookeeper/config; of level 9
)

// String is the kind in one word, for logs.
func (k Kind) String() string {
	switch k {
	case Open:
		return "open"
	case Resume:
		return "resume"
	case Write:
		return "write"
	case Expire:
		return "expire"
	case Sweep:
		return "sweep"
	case Announce:
		return "announce"
	case Publish:
		return "publish"
	case Discard:
		return "discard"
	case Raise:
		return "raise"
	case Compare:
		return "compare"
	case Digest:
		return "digest"
	case Continue:
		return "continue"
	case Clock:
		return "clock"
	case Migrate:
		return "migrate"
	case Import:
		return "import"
	case Follow:
		return "follow"
	case Renew:
		return "renew"
	case Invite:
		return "invite"
	case Hold:
		return "hold"
	case Restore:
		return "restore"
	case Access:
		return "access"
	case Lapse:
		return "lapse"
	case Trim:
		return "trim"
	case Reserve:
		return "reserve"
	case Claim:
		return "claim"
	case Admit:
		return "admit"
	case Subscribe:
		return "subscribe"
	}
	return "unknown"
}

// Txn is one transaction. Which fields count depends on Kind; the others are neither written nor read.
type Txn struct {
	Kind   Kind
	Origin string // id of the node that has proposed the record, and waits for its outcome when it is an Open or a Resume; empty for a Write

	Request  uint64 // Open, Resume, Access, Subscribe: number of the request at its origin
	Timeout  int64  // Open, Resume: agreed time-out of the session in milliseconds; Hold: for how long at most, 0 for the end
	Password []byte // Open: the new secret; Resume: the one the client gave; Renew: the new one, or none

	Session    int64          // Resume, Write, Expire, Renew, Claim
	Epoch      uint32         // Write, Expire, Renew, Claim: how often the session had been resumed when the record was made
	Seq        uint64         // Write: its number among the writes of the session in this epoch, from 0; without gaps
	Rules      int64          // Write: version of the rules the write was judged by; Discard: for which nobody needs it
	Identities []sdk.Identity // Write, Access: who asks; Claim: the credential, if there is one
	Guards     []Guard        // Write: what the verdict has read; Discard: what must still be so
	Clients    string         // Announce, Publish: host:port
	Level      uint64         // Raise
	Index      uint64         // Digest: of the log entry with the Compare
	Sum        uint64         // Digest
	Steady     int64          // Clock: in milliseconds; Lapse: the time on the clock for leases, or 0
	Above      int64          // Continue: a zxid that clients may have seen; 0 for none but those of this cluster
	Access     []byte         // Access: the change, as core/auth/accounts encodes it
	Command    []byte         // Subscribe: the command, as core/state/subscriptions encodes it
	Leases     []Lease        // Lapse
	Ceiling    int64          // Trim: see history.Keeper; Reserve: the Full of storage.Reserve; Admit: the limit of sessions
	Capacity   int64          // Reserve
	Foreign    *Foreign       // Migrate, Import, Follow
	Op         sdk.Op         // Write; of a Sweep and a Discard only the path, which is the node's; of an Invite only the members
}

// Lease is a decision of the leader about a lease. It counts only if the node of the lease still has the Mzxid.
type Lease struct {
	ID, Mzxid int64
	End       int64 // on the clock for leases; 0 for now
}

// GuardKind says what must still hold. The numbers are only appended to: they are in the log.
type GuardKind uint8

// The kinds of guard.
const (
	GuardNode     GuardKind = 1 + iota // the node is there and its mzxid is Zxid
	GuardAbsent                        // the node is not there
	GuardChildren                      // the node is there and its pzxid is Zxid
	GuardPresent                       // from feature level 3 on: the node is there
	GuardBelow                         // from feature level 3 on: the node is there, and nothing below it has changed after Zxid

	// From feature level 4 on, one of these is the first guard of an sdk.OpKeys. If the transaction writes nothing, no guard
	// counts. Path is a digest; see keys.Digest.
	GuardWrites // the transaction has the same writes
	GuardKeys   // it has the same writes, and their keys have not changed

	// From feature level 6 on, this is the last guard of an sdk.OpGrantLease. Zxid is the cluster's capacity for data. The
	// guard always holds, but the write fails if the leases of its user have their share of that capacity.
	GuardLeaseRoom
)

// Guard is one thing that a verdict on a write rests on. It is compared when the write is applied: when it no longer
// holds the write must be judged again.
type Guard struct {
	Kind GuardKind
	Path string
	Zxid int64 // only of GuardNode, GuardChildren, GuardBelow and GuardLeaseRoom
}

// Holds compares the guard with its node as it is now; stat counts only when the node exists. Of a GuardBelow, the caller
// must also compare the nodes below.
func (g *Guard) Holds(stat *sdk.Stat, exists bool) bool {
	switch g.Kind {
	case GuardNode:
		return exists && stat.Mzxid == g.Zxid
	case GuardAbsent:
		return !exists
	case GuardChildren:
		return exists && stat.Pzxid == g.Zxid
	case GuardPresent:
		return exists
	case GuardBelow:
		return exists && stat.Pzxid <= g.Zxid
	case GuardLeaseRoom:
		return true
	}
	return false
}

// Carries reports whether a Write can hold op: a kind that goes through the log and, in a multi, only kinds a multi may
// have. Ask it before Append of any op that comes from a stranger.
func Carries(op *sdk.Op) bool {
	if op.Kind == sdk.OpReconfig && op.Members == nil || op.Kind == sdk.OpKeys && !op.Keys.Valid() || lacksStat(op) {
		return false
	}
	if op.Kind != sdk.OpMulti {
		return op.Kind.Writes()
	}
	for i := range op.Ops {
		if !op.Ops[i].Kind.InMulti() || lacksStat(&op.Ops[i]) {
			return false
		}
	}
	return true
}

func lacksStat(op *sdk.Op) bool { return op.Kind == sdk.OpCheckStat && op.Stat == nil }
