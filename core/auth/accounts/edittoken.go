package accounts

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func (e *edit) addToken(r *access.Request) *access.Error {
	name, err := ownName(&e.caller, r.Name)
	k := &token{Hash: r.TokenHash, Token: access.Token{
		ID: access.TokenID(r.TokenHash), Account: name, Comment: r.Comment, Bound: r.Bound,
		Created: e.at.Time, Expires: e.at.Time + cmp.Or(r.TTL, access.DefaultTTL),
	}, lifetime: e.at.lasting(cmp.Or(r.TTL, access.DefaultTTL))}
	switch {
	case err != nil:
		return err
	case e.accounts[name] == nil:
		return missing("account", name)
	case len(r.TokenHash) != sha256.Size || e.tokens[k.ID] != nil:
		return invalid("the token is no new one of access.NewToken")
	case r.TTL < 0 || r.TTL > access.MaxTTL:
		return invalid("a token lasts for 10 years at most")
	case len(r.Comment) > access.MaxName || !isPlain(r.Comment):
		return invalid("the comment of a token is one line of up to %d bytes", access.MaxName)
	case len(r.Grants)+len(r.Rights)+len(r.Roles) > 0:
		return invalid("a token has the roles of its account, and takes grants and rights only as its limit")
	}
	if r.Limit != nil {
		k.Limit = &access.Limit{Rights: merged(r.Limit.Rights, nil, nil)}
		k.Limit.Grants, err = mergedGrants(nil, r.Limit.Grants)
		err = cmp.Or(err, checkRights(r.Limit.Rights))
	}
	if r.Bound {
		if k.Parent = e.parentFor(name); k.Parent == "" {
			return invalid("a bound token needs a login to its own account, with a password or a certificate")
		}
	}
	if err != nil {
		return err
	}
	k.Service = e.spaceOfAccount(name) != nil
	k.Own = e.at.Level.Has(feature.UserLimits) && slices.Contains(e.caller.Accounts, name)
	k.WithoutPassword = e.at.Level.Has(feature.PasswordLogins) && k.Own && !e.usesPassword(name)
	return e.store(k)
}

// parentFor returns the password or link with which the caller has logged in to an account, or "".
func (e *edit) parentFor(name string) string {
	for _, id := range e.who {
		if c, ok := e.credentials[id.ID]; ok && id.Scheme == sdk.SchemeCredential && c.account == name && c.token == nil {
			return id.ID
		}
	}
	return ""
}

// store adds a token, for which others may have to make room.
func (e *edit) store(k *token) *access.Error {
	displaced, err := displacedByGrants(e, k)
	if err != nil {
		return err
	}
	makeRoom := e.dropOldest
	if e.at.Level.Has(feature.UserLimits) {
		makeRoom = e.dropIdle
	}
	if err := makeRoom(k); err != nil {
		return err
	}
	for _, other := range displaced {
		if e.tokens[other.ID] != nil { // makeRoom may have chosen the same
			e.dropToken(other.ID)
			e.Logins = true
		}
	}
	e.putToken(k)
	e.renewExternalStream(k.Account, k.Roles)
	e.Reply.Tokens = []access.Token{k.Token}
	return nil
}

// dropOldest makes room for a token below feature level 6. At the limit it drops the oldest bound or external token, or
// else a suspended one.
func (e *edit) dropOldest(k *token) *access.Error {
	own := e.tokensOf[k.Account]
	full := len(e.tokens) >= access.MaxTokens || len(e.tokens) >= access.MaxTokens/2 && IsOfKeys(k.Account)
	switch {
	case len(own) >= access.MaxAccountTokens:
		var oldest *token
		for id := range e.tokensOf[k.Account] {
			other := e.tokens[id]
			if (other.Bound || other.External) && !other.Revoked &&
				(oldest == nil || cmp.Or(cmp.Compare(other.Created, oldest.Created), strings.Compare(id, oldest.ID)) < 0) {
				oldest = other
			}
		}
		if oldest == nil && e.dropSuspended(maps.Keys(own)) {
			break
		}
		if oldest == nil {
			return invalid("%s has %d tokens, which is the limit: revoke one", k.Account, access.MaxAccountTokens)
		}
		e.dropToken(oldest.ID)
		e.Logins = true
	case full && e.dropSuspended(maps.Keys(e.tokens)):
	case len(e.tokens) >= access.MaxTokens/2 && IsOfKeys(k.Account):
		return invalid("the cluster has %d tokens, which is the limit for the users of keys", access.MaxTokens/2)
	case len(e.tokens) >= access.MaxTokens:
		return invalid("the cluster has %d tokens, which is the limit", access.MaxTokens)
	}
	return nil
}

// addExternal records the token of a provider, or the other roles that its claims are mapped to now.
func (e *edit) addExternal(x *External) *access.Error {
	k := &token{Hash: x.Hash, Token: access.Token{
		ID: access.TokenID(x.Hash), Account: x.Name, Created: e.at.Time, Expires: x.Expires, External: true, Roles: x.Roles,
	}}
	switch old := e.tokens[k.ID]; {
	case !strings.Contains(x.Name, ":") || len(x.Name) > 1024 || !isPlain(x.Name) || len(x.Roles) > access.MaxAccountRoles:
		return invalid("a provider's user has a name of up to 1024 bytes without control characters, and %d roles", access.MaxAccountRoles)
	case old == nil:
		return e.store(k)
	case old.Revoked || !old.External || !bytes.Equal(old.Hash, x.Hash):
		return refused("the token was revoked")
	}
	e.dropToken(k.ID)
	e.putToken(k)
	e.renewExternalStream(k.Account, k.Roles)
	if len(e.ExternalStreams[k.Account]) > 0 { // the token's clients must leave the stream of its former roles
		e.StreamsChanged = e.at.Zxid
	}
	e.Logins, e.OtherRights = true, true
	return nil
}

// managesTokens reports whether a client may list and revoke the tokens of an account.
func (t *Table) managesTokens(c *access.Caller, account string) bool {
	return c.Admin || slices.Contains(c.Accounts, account) || t.ownsAccount(c, account)
}

// revokeToken ends a token. A limited token can revoke only itself.
func (e *edit) revokeToken(id string) *access.Error {
	k, own := e.tokens[id], e.caller.Token
	if k == nil || !e.managesTokens(&e.caller, k.Account) || own != nil && own.Limit != nil && own.ID != id {
		return missing("token", id)
	}
	if k.External { // its client could show it again
		revoked := *k
		revoked.Revoked = true
		e.putToken(&revoked)
		e.renewExternalStream(k.Account, k.Roles)
	} else {
		e.dropToken(id)
	}
	e.Logins = true
	return nil
}
