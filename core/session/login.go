package session

import (
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
)

// maxIdentities is how many a connection may prove: each is carried by every write and compared with every ACL.
const maxIdentities = 64

// login has what the client of a connection has proved to be. Served.mu guards it.
type login struct {
	core Core
	gate gate
	who  []sdk.Identity // never changed: a new identity replaces the list
}

// authenticate adds and returns the identity that a credential proves, if any. Identities end with the connection.
func (l *login) authenticate(op *sdk.Op) (proved sdk.Identity, code sdk.Code) {
	switch op.Scheme {
	case "digest":
		if op.Data == nil {
			return proved, sdk.CodeAuthFailed // empty is a user without a name; null is nothing
		}
		proved = l.core.Digest(op.Data)
		return proved, l.identify(proved)
	case "ip": // the address is known from the connection, whatever the client says
		return proved, sdk.OK
	}
	return proved, sdk.CodeAuthFailed
}

// answerLogin fills in the reply to a login. It names the identity, because the frontend may not know the hash algorithm.
func answerLogin(reply *sdk.Message, proved sdk.Identity, code sdk.Code) {
	if reply.Code = code; code == sdk.OK && proved != (sdk.Identity{}) {
		reply.Result.Who = []sdk.Identity{proved}
	}
}

// vouch adds what the frontend has proved itself, if anything.
func (l *login) vouch(op *sdk.Op) sdk.Code {
	if op.Who == (sdk.Identity{}) {
		return sdk.OK
	}
	return l.identify(sdk.Identity{Scheme: strings.Clone(op.Who.Scheme), ID: strings.Clone(op.Who.ID)})
}

// identify adds what the connection has proved to be, and what comes with it.
func (l *login) identify(identity sdk.Identity) sdk.Code {
	who := Recognized(l.core, append(slices.Clip(l.who), identity))
	switch {
	case slices.Contains(l.who, identity):
		return sdk.OK
	case len(who) > maxIdentities || !l.gate.Identify(who):
		return sdk.CodeAuthFailed
	}
	l.who = who
	return sdk.OK
}

// Recognized is who with the super identity behind, when one of them is to have it. It may be called by whoever opens a
// session, for what is proved before there is one.
func Recognized(core interface{ Super(sdk.Identity) bool }, who []sdk.Identity) []sdk.Identity {
	if slices.ContainsFunc(who, core.Super) && !slices.Contains(who, sdk.Super) {
		return append(slices.Clip(who), sdk.Super)
	}
	return who
}

// shown is what whoAmI tells of identities: of a digest the user alone, of super nothing but that it is.
func shown(who []sdk.Identity) []sdk.Identity {
	list := make([]sdk.Identity, len(who))
	for i, identity := range who {
		list[i] = identity.Shown()
	}
	return list
}
