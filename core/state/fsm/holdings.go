package fsm

import (
	"cmp"
	"strconv"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/session/holdings"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// This file keeps the users of sessions and leases, and ends both with their user's login or account.

// applyClaim gives a session to the user that its client has logged in as, or without a credential to nobody.
//
// Logins at several members at once can each find room. A session beyond the limit then takes no further login or return.
// It is left to expire, because its client may have got a lock already.
func (m *Machine) applyClaim(t *txn.Txn) {
	last, _ := m.Holdings.LoginOf(t.Session)
	login := holdings.Login{Credential: accounts.CredentialOf(t.Identities), Epoch: t.Epoch}
	if m.Sessions.Get(t.Session) == nil || t.Epoch < last.Epoch || !accounts.TakesOver(login.Credential, last.Credential) {
		return
	}
	if login.Credential == "" {
		m.Holdings.DropSession(t.Session)
		return
	}
	switch user := accounts.UserOfCredential(login.Credential); {
	case t.Kind == txn.Admit && user != accounts.UserOfCredential(last.Credential) && m.Holdings.Of(user).Sessions >= t.Ceiling:
		login.Credential, login.Deadline = accounts.Surplus(login.Credential), longAgo
	case !m.credentialHolds(login.Credential):
		login.Deadline = last.Deadline
	}
	m.Holdings.SetLogin(t.Session, login)
}

// longAgo is a deadline that has passed at every steady time.
const longAgo = -1

func (m *Machine) credentialHolds(credential string) bool {
	return accounts.IsBareName(credential) || m.Accounts.Valid(accounts.Proves(credential))
}

// admitsReturn reports whether a client may resume its session. A client that returns after the end of its credential has
// one timeout to log in again. Without that limit, its returns would keep its locks for ever.
//
// A refusal leaves the session to expire, because the client counts on one timeout after its last reply. Only the session of
// a removed account ends at once.
func (m *Machine) admitsReturn(t *txn.Txn) bool {
	login, owned := m.Holdings.LoginOf(t.Session)
	registration := m.Sessions.Get(t.Session)
	if !owned || !registration.Opens(m.CurrentPassword(t.Session, t.Password)) {
		return true // the table of sessions decides
	}
	switch {
	case m.credentialHolds(login.Credential):
		login.Deadline = 0
	case accounts.IsRemoved(m.Accounts, accounts.AccountOf(login.Credential)):
		m.expireSession(t)
		return false
	case login.Deadline == 0:
		login.Deadline = m.Steady + registration.Timeout
	default:
		return m.Steady < login.Deadline
	}
	m.Holdings.SetLogin(t.Session, login)
	return true
}

// HasLoginDeadline reports whether the client of a session must log in again.
func (s *State) HasLoginDeadline(id int64) bool {
	login, _ := s.Holdings.LoginOf(id)
	return login.Deadline != 0
}

// leaseBytes is the memory of a lease without its ACL.
const leaseBytes = 160

// LeaseUser returns the user against which a new lease of a client counts, or "". Clients without a user count together
// where there are spaces, and so teams that they could stop.
func (s *State) LeaseUser(who []sdk.Identity) string {
	switch user := access.UserOf(who); {
	case !s.Level.Has(feature.Holdings):
		return ""
	case !s.Level.Has(feature.UserLimits), sdk.IsSuper(who):
		return accounts.AccountOf(accounts.CredentialOf(who))
	case user == "" && s.Accounts.Counts().Spaces > 0:
		return holdings.Anyone
	case s.Accounts.Version() == 0: // the cluster has no teams, and its only program may take all of it
		return ""
	default:
		return user
	}
}

// leaseHolder is LeaseUser, except that it tells the service accounts of a space apart.
func (s *State) leaseHolder(who []sdk.Identity) string {
	return cmp.Or(accounts.ServiceOf(who), s.LeaseUser(who))
}

// WhyNoLease returns the limit of a user or a group that keeps a client from getting one more lease, or "".
func (s *State) WhyNoLease(who []sdk.Identity, capacity int64) string {
	reason := s.Holdings.WhyNoLease(s.LeaseUser(who), capacity)
	if reason != "" && accounts.SparedLeaseLimits(s.Accounts, who) {
		return ""
	}
	return reason
}

// checkLeaseRoom refuses a lease for which others have taken the room meanwhile, or that the reserve keeps out.
func (m *Machine) checkLeaseRoom(t *txn.Txn) *sdk.Refusal {
	last := len(t.Guards) - 1
	if last < 0 || t.Guards[last].Kind != txn.GuardLeaseRoom {
		return nil
	}
	user := m.LeaseUser(t.Identities)
	reason := cmp.Or(m.WhyNoLease(t.Identities, t.Guards[last].Zxid), m.Storage().WhyNoLease(user))
	if reason == "" {
		return nil
	}
	return &sdk.Refusal{Code: sdk.CodeQuotaExceeded, Reason: reason}
}

// noteLease gives a new lease to the user that has asked for it.
func (m *Machine) noteLease(who []sdk.Identity, id int64) {
	user := m.LeaseUser(who)
	if user == "" {
		return
	}
	if account := accounts.ServiceOf(who); account != "" {
		user = holdings.Service(account)
	}
	_, acl, _, _ := m.Tree.Get(leasePath(id))
	m.Holdings.AddLease(id, user, leaseBytes+2*tree.ACLBytes(acl)) // the tree has the text twice
}

// noteAttached records to which leases a write may have attached nodes.
func (m *Machine) noteAttached(who []sdk.Identity, op *sdk.Op) {
	attach := func(lease int64) {
		if lease != 0 {
			m.Holdings.Attach(lease, m.leaseHolder(who))
		}
	}
	switch op.Kind {
	case sdk.OpPut:
		attach(op.Lease)
	case sdk.OpMulti:
		for i := range op.Ops {
			m.noteAttached(who, &op.Ops[i])
		}
	case sdk.OpKeys:
		for step := range op.Keys.Steps {
			attach(step.Lease)
		}
	}
}

// forgetLease takes a lease from its user if an effect has deleted it.
func (m *Machine) forgetLease(e *tree.Effect) {
	if e.Kind == sdk.Deleted && sdk.Below(e.Path, sdk.LeasesRoot) {
		lease, _ := tree.LeaseAt(m.Tree, e.Path)
		m.Holdings.DropLease(lease.ID)
	}
}

// endLeasesOf ends the leases of an account that was removed. A lease that others have used runs out by itself, because
// its end would delete their nodes early. So do those of etcd's users, as in etcd.
func (m *Machine) endLeasesOf(account string) {
	if accounts.IsOfKeys(account) {
		return
	}
	for _, id := range m.Holdings.OwnLeases(account) {
		lease, _ := tree.LeaseAt(m.Tree, leasePath(id))
		m.endLease(id, lease.Mzxid)
	}
}

// adoptHoldings gives a new state its table. A tool may have removed sessions or leases from a snapshot.
func (s *State) adoptHoldings() {
	if s.Holdings == nil {
		s.Holdings = holdings.New()
	}
	hasLease := func(id int64) bool {
		_, exists := s.Tree.Stat(leasePath(id))
		return exists
	}
	s.Holdings.Keep(func(id int64) bool { return s.Sessions.Get(id) != nil }, hasLease)
}

func leasePath(id int64) string { return sdk.LeasesRoot + "/" + strconv.FormatInt(id, 10) }
