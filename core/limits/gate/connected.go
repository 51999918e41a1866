package gate

import (
	"fmt"
	"sync"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/usage"
)

const (
	// connectedBytes divides the memory for all clients into the sessions of one user's share. An idle session
	// with TLS takes about as much.
	connectedBytes = 32 << 10
	// minConnected is that number at a member with very little memory for clients.
	minConnected = 500
	// keptShare divides the memory limit into the spare memory that a large user must leave to the others.
	keptShare = 8
	// smallShare divides the memory limit into the sessions that a user gets even if no memory is spare.
	smallShare = 64
)

// Connected keeps the sessions that one user has connected to this member within its memory. A connection takes far more
// than the entry of its session, so a session that a job has left to expire does not count.
type Connected struct {
	share  int64                       // of sessions, which a user gets if the spare memory is unknown; 0: no limit
	memory func() (limit, spare int64) // of the member, as last measured; it takes no lock

	mu       sync.Mutex // guards the fields below; taken after the lock of a session, and before that of Claims
	users    map[*Session]string
	sessions map[string]int64 // by user
	spare    int64            // the last measurement that was seen
	measured int              // the number of sessions then
}

// NewConnected returns the counts of a member with so many bytes for all clients. With 0 there is no limit.
func NewConnected(clientMemory int64, memory func() (limit, spare int64)) *Connected {
	c := &Connected{memory: memory, users: map[*Session]string{}, sessions: map[string]int64{}}
	if clientMemory > 0 {
		c.share = max(clientMemory/connectedBytes, minConnected)
	}
	return c
}

// limitedUser returns the user of a client, or "" for a superuser and in a cluster that has no teams.
func limitedUser(state *fsm.State, who []sdk.Identity) string {
	if state.Accounts.Version() == 0 || sdk.IsSuper(who) {
		return ""
	}
	return access.UserOf(who)
}

// limitOf returns how many sessions a user may connect: a few, or more while the member has memory to spare. Sessions
// that return get more than the whole share, so that they can come from a member that has failed. The caller holds mu.
func (c *Connected) limitOf(user string, returns bool) int64 {
	if c.share == 0 {
		return 0
	}
	limit, spare := c.memory()
	if spare != c.spare {
		c.spare, c.measured = spare, len(c.users)
	}
	share, kept := c.share, limit/keptShare
	if returns {
		share, kept = share+share/2, 0
	} else if spare != 0 {
		share = min(share, max(limit/smallShare/connectedBytes, 1))
	}
	unmeasured := int64(max(len(c.users)-c.measured, 0))
	return max(share, c.sessions[user]+(spare-kept)/connectedBytes-unmeasured)
}

// hasRoom reports whether a user may connect a session, which is 0 unless its client has resumed it. The caller holds mu.
func (c *Connected) hasRoom(state *fsm.State, resumed int64, user string) bool {
	last, _ := state.Holdings.LoginOf(resumed)
	limit := c.limitOf(user, accounts.UserOfCredential(last.Credential) == user)
	return limit == 0 || c.sessions[user] < limit
}

// check returns an error if the user of a new connection has no room. The caller holds the state, as for admit.
func (c *Connected) check(state *fsm.State, session int64, who []sdk.Identity) error {
	user := limitedUser(state, who)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hasRoom(state, session, user) {
		return nil
	}
	return fmt.Errorf("%w: %s has %d sessions at this member, which has no memory to spare for more: see memory.limit and memory.clients",
		sdk.CodeQuotaExceeded, user, c.sessions[user])
}

// admit gives a connection to the user of a login, if that has room both here and in the cluster.
func (c *Connected) admit(state *fsm.State, s *Session, who []sdk.Identity, reserveInCluster func() bool) bool {
	user := limitedUser(state, who)
	c.mu.Lock()
	defer c.mu.Unlock()
	admitted := (c.users[s] == user || c.hasRoom(state, s.resumed, user)) && reserveInCluster()
	if admitted {
		c.move(s, user)
	}
	return admitted
}

// note gives a connection to a user, or with "" to nobody.
func (c *Connected) note(s *Session, user string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.move(s, user)
}

// move is note for a caller that holds mu.
func (c *Connected) move(s *Session, user string) {
	if former, counted := c.users[s]; counted {
		delete(c.users, s)
		c.sessions[former]--
		if c.sessions[former] == 0 {
			delete(c.sessions, former)
		}
	}
	if user != "" && !s.closed {
		c.users[s] = user
		c.sessions[user]++
	}
}

// ConnectedUses returns the sessions that each user has connected to this member.
func (g *Gate) ConnectedUses() (uses []usage.Use) {
	c := g.cfg.Connected
	c.mu.Lock()
	defer c.mu.Unlock()
	for user, count := range c.sessions {
		uses = append(uses, usage.Use{Resource: usage.ConnectedSessions, User: user, Amount: count, Limit: c.limitOf(user, false)})
	}
	return uses
}
