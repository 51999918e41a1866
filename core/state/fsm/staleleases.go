package fsm

import (
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

// A lease from a backup is stale: its holder may have taken and released locks since. The gate refuses to renew it and to
// attach nodes to it, so the holder learns of the restore, and the nodes go when the time to live is over.
//
// A restored cluster keeps the feature level of its backup, so this file uses only records of level 3. The first leader
// writes the last zxid of the backup into the ACL of sdk.LeasesRoot. No client can change that node, and it goes with the
// last lease.

// staleMark precedes that zxid in an identity of the scheme digest, which no password gives.
const staleMark = "restored:"

// StaleLeasesUpTo returns the zxid up to which the grants of leases are stale, or 0.
func (s *State) StaleLeasesUpTo() (zxid int64) {
	_, acl, _, _ := s.Tree.Get(sdk.LeasesRoot)
	for _, entry := range acl {
		if number, found := strings.CutPrefix(entry.ID, staleMark); found {
			zxid, _ = strconv.ParseInt(number, 10, 64)
		}
	}
	return zxid
}

// IsStaleLease reports whether a lease exists and is stale. A later lease with the same id is not.
func (s *State) IsStaleLease(id int64) bool {
	last := s.StaleLeasesUpTo()
	if last == 0 {
		return false
	}
	stat, exists := s.Tree.Stat(leasePath(id))
	return exists && stat.Czxid <= last
}

// staleLeaseOps returns the writes that make all leases stale. A holder may have renewed its lease after the backup, so
// each lease gets its whole time to live. From level 4 on, package leasetime gives that.
func (s *State) staleLeaseOps() []sdk.Op {
	_, exists := s.Tree.Stat(sdk.LeasesRoot)
	if !exists || !s.Level.Has(feature.Extensions) {
		return nil
	}
	mark := sdk.Identity{Scheme: sdk.SchemeDigest, ID: staleMark + strconv.FormatInt(s.Zxid, 10)}
	acl := []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Anyone}, {Perms: sdk.PermRead, Identity: mark}}
	ops := s.withoutQuotas(sdk.LeasesRoot, sdk.Op{Kind: sdk.OpSetACL, Path: sdk.LeasesRoot, ACL: acl, Version: sdk.AnyVersion})
	if !s.Level.Has(feature.LeaderLeases) {
		for lease := range tree.ClientLeases(s.Tree) {
			ops = append(ops, sdk.Op{Kind: sdk.OpRenewLease, Lease: lease.ID})
		}
	}
	return ops
}

// The operator's choice reaches the first leader as a session with one of these timeouts in milliseconds, which are too
// short for any client. They are part of the log's format.
const (
	keepLeasesTimeout = 1
	endLeasesTimeout  = 2
)

// LeaseChoice returns the record that tells the first leader of a restored cluster whether the leases stay valid. The last
// such record counts. Without one, the leases become stale.
func LeaseChoice(keep bool) *txn.Txn {
	password := sdk.DerivedPassword(0) // it needs no secret: the session ends before any member serves
	choice := &txn.Txn{Kind: txn.Open, Timeout: endLeasesTimeout, Password: password[:]}
	if keep {
		choice.Timeout = keepLeasesTimeout
	}
	return choice
}

// leaseChoice returns the choice of LeaseChoice, and the records that remove it from the state.
func (s *State) leaseChoice() (keep bool, removals []txn.Txn) {
	for _, id := range s.Sessions.IDs() {
		session := s.Sessions.Get(id)
		if session.Timeout == keepLeasesTimeout || session.Timeout == endLeasesTimeout {
			keep = session.Timeout == keepLeasesTimeout
			removals = append(removals, txn.Txn{Kind: txn.Expire, Session: id, Epoch: session.Epoch})
		}
	}
	return keep, removals
}
