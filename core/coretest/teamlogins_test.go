package coretest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/state/history"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// This file has the changes that an administrator makes for a team. None is repeated: a change without a reply may take
// effect at any later time, so the team then moves to an account and a space with a new name.

// teamLogin says where a team works, and how it logs in.
type teamLogin struct {
	name    string // of the account and of the space
	root    string // of the space
	founded int64  // a zxid at which the space existed
	token   string
	expires bool // the token does so within the run
}

const (
	quotaNodes    = 24 // of a space
	historyPolicy = `{"keep":3,"entries":20}`
	forbiddenNode = "/forbidden" // in a space; only logins that have ended try to create it
)

// logIn returns a member, and the identities that credentials prove there.
func (c *Cluster) logIn(ctx context.Context, i int, given sdk.Credentials) (*core.Node, []sdk.Identity, error) {
	n := c.Node(i)
	if n == nil {
		return nil, nil, errNotRunning
	}
	who, err := n.LogIn(ctx, given)
	return n, who, err
}

// openAs logs in at a member, and opens a session.
func (c *Cluster) openAs(ctx context.Context, i int, given sdk.Credentials) (*connection, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, who, err := c.logIn(ctx, i, given)
	if err != nil {
		return nil, err
	}
	return c.connect(ctx, i, sdk.Login{Timeout: timeout, Identities: who})
}

func (l *teamLogin) open(ctx context.Context, c *Cluster, i int) (*connection, error) {
	return c.openAs(ctx, i, sdk.Credentials{Secret: l.token})
}

// manage makes one change at the team's member, and reports whether the cluster has confirmed it.
func (t *team) manage(ctx context.Context, request access.Request) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := errNotRunning
	if n := t.cluster.Node(t.node); n != nil {
		_, err = n.Access(ctx, sdk.Operator{Identities: asBoss}, request)
	}
	if errors.Is(err, sdk.CodeNoNode) || errors.Is(err, sdk.CodeNodeExists) {
		t.violates("a change of the accounts is lost: %s %s: %v", request.Do, request.Name, err)
	}
	t.unsure = err != nil
	return err == nil
}

// administer sends requests as the superuser. It returns the replies, or nil unless all have succeeded.
func (t *team) administer(ctx context.Context, ops ...sdk.Op) []sdk.Message {
	replies := t.cluster.onceAs(ctx, t.node, asBoss, ops...)
	failed := slices.IndexFunc(replies, func(m sdk.Message) bool {
		return m.Code != sdk.OK && m.Code != sdk.CodeNodeExists // the policy of a history outlasts its space
	})
	if failed >= 0 && !slices.Contains([]sdk.Code{sdk.CodeSystemError, sdk.CodeSessionExpired, sdk.CodeConnectionLoss}, replies[failed].Code) {
		t.violates("a valid request fails: %v for the team %s: %v", replies[failed].Kind, t.name, replies[failed].Code)
	}
	t.unsure = replies == nil || failed >= 0
	if t.unsure {
		return nil
	}
	return replies
}

// found gives the team a space and an account with a new name.
func (t *team) found(ctx context.Context) bool {
	t.spaces++
	return t.addSpace(ctx, fmt.Sprint(t.name, t.spaces))
}

// addSpace adds a space with a quota, a history and keys that keep their revisions, and then its owner.
func (t *team) addSpace(ctx context.Context, name string) bool {
	root := teamsRoot + "/" + name
	t.counter, t.revisions = sdk.Key{}, make(map[int64]string)
	if !t.manage(ctx, access.Request{Do: access.AddSpace, Name: name, Path: root, MaxNodes: new(int64(quotaNodes))}) {
		return false
	}
	replies := t.administer(ctx, create(root+"/keys"), sdk.Op{Kind: sdk.OpCountRevisions, Path: root + "/keys"},
		keepHistory(root), put(root+"/config", t.value()))
	return replies != nil && t.administer(ctx, keepRevisions(root+"/keys", replies[0].Zxid)) != nil &&
		t.addAccount(ctx, teamLogin{name: name, root: root, founded: replies[0].Zxid})
}

// keepHistory returns the write that turns the history of a subtree on.
func keepHistory(root string) sdk.Op {
	op := create(history.PoliciesRoot + "/" + history.Name(root))
	op.Data = []byte(historyPolicy)
	return op
}

// keepRevisions returns the write that makes the members keep the earlier revisions of a root's keys.
func keepRevisions(root string, czxid int64) sdk.Op {
	return set(root, fmt.Sprintf(`{"czxid":%d}`, czxid))
}

func (t *team) addAccount(ctx context.Context, l teamLogin) bool {
	request := access.Request{Do: access.AddAccount, Name: l.name, Roles: []string{access.OwnerRole(l.name)}, Password: hashes()[t.password]}
	return t.manage(ctx, request) && t.addToken(ctx, l, 0)
}

// addToken makes the token with which the team logs in from now on. Without a time to live it lasts for 30 days.
func (t *team) addToken(ctx context.Context, l teamLogin, ttl time.Duration) bool {
	token, hash := access.NewToken()
	if !t.manage(ctx, access.Request{Do: access.AddToken, Name: l.name, TokenHash: hash, TTL: ttl.Milliseconds()}) {
		return false
	}
	l.token, l.expires = token, ttl > 0
	t.login.Store(&l)
	return true
}

// replaceSomething ends the team's password, token, account or space, and makes a new one under the same name.
func (t *team) replaceSomething(ctx context.Context) {
	l := *t.login.Load()
	removeAccount := access.Request{Do: access.RemoveAccount, Name: l.name}
	switch choice := t.rand.IntN(12); {
	case choice == 0: // seldom, because a login with a password takes real time
		t.replacePassword(ctx, l.name)
	case choice < 6 && !l.expires:
		revoke := access.Request{Do: access.RevokeToken, Name: access.TokenID(access.HashToken(l.token))}
		if t.endToken(ctx, revoke) && t.addToken(ctx, l, time.Duration(t.rand.IntN(3)/2)*time.Second) {
			t.counts.add(replacedTokens, 1)
		}
	case choice < 9:
		if t.endToken(ctx, removeAccount) && t.addAccount(ctx, l) {
			t.counts.add(replacedAccounts, 1)
		}
	default:
		if t.endToken(ctx, removeAccount) && t.removeSpace(ctx, l) && t.addSpace(ctx, l.name) {
			t.counts.add(replacedSpaces, 1)
		}
	}
}

func (t *team) removeSpace(ctx context.Context, l teamLogin) bool {
	clear(t.revisions)
	var deletes []sdk.Op
	for _, child := range []string{"/config", "/keys", "/parts"} {
		deletes = append(deletes, sdk.Op{Kind: sdk.OpRemoveRecursive, Path: l.root + child, Limit: quotaNodes})
	}
	return t.administer(ctx, deletes...) != nil && t.manage(ctx, access.Request{Do: access.RemoveSpace, Name: l.name})
}

// endToken is endLogin for a change that ends the team's token.
func (t *team) endToken(ctx context.Context, request access.Request) bool {
	if !t.endLogin(ctx, request) {
		return false
	}
	t.endedTokens = append(t.endedTokens, t.login.Load().token)
	return true
}

// endLogin makes a change that ends the login of the team's connection, and then tries to write on that connection. The
// change often goes through another member, so the connection's member may not know of it yet.
func (t *team) endLogin(ctx context.Context, request access.Request) bool {
	defer t.disconnect()
	if running := t.cluster.Running(); len(running) > 0 {
		t.node = running[t.rand.IntN(len(running))]
	}
	if !t.manage(ctx, request) {
		return false
	}
	t.call(ctx, create(t.path(forbiddenNode)), sdk.CodeNoAuth, sdk.CodeAuthFailed)
	return true
}

// passwords are those that each account has in turn.
var passwords = [2]string{"first password", "second password"}

var hashes = sync.OnceValue(func() (both [2]*access.Password) {
	for i, password := range passwords {
		both[i], _ = access.HashPassword("", password, false) // the passwords are valid
	}
	return both
})

// replacePassword logs in with the password, and replaces it.
func (t *team) replacePassword(ctx context.Context, account string) {
	upToDate := t.conn.process // it has opened a session since the last change
	t.disconnect()
	var err error
	t.conn, err = t.cluster.openAs(ctx, t.node, sdk.Credentials{User: account, Secret: passwords[t.password]})
	if errors.Is(err, sdk.ErrWrongLogin) && t.cluster.processOf(t.node) == upToDate {
		t.violates("a valid login fails: the password of %s at %s", account, t.cluster.Name(t.node))
	}
	t.password = 1 - t.password
	if t.endLogin(ctx, access.Request{Do: access.ChangeAccount, Name: account, Password: hashes()[t.password]}) {
		t.counts.add(replacedPasswords, 1)
	}
}
