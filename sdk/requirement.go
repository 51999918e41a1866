package sdk

import "slices"

// Requirement says what a client must prove before it is served. The zero value admits every client.
//
// The gate of a server enforces the one in [Login] for each operation. A frontend calls Admits itself for a request that has
// no session, or that it leaves unread.
type Requirement struct {
	// Schemes lists schemes, of which the client needs one identity. A credential counts for the scheme digest.
	Schemes []string

	// Named asks for an identity that says who the client is. An address does not, and a digest only with AnyDigest,
	// because every password proves one.
	Named, AnyDigest bool
}

// Admits reports whether a client with these identities meets the requirement.
func (r Requirement) Admits(who []Identity) bool {
	return (len(r.Schemes) == 0 || slices.ContainsFunc(who, r.listsScheme)) && (!r.Named || slices.ContainsFunc(who, r.namesClient))
}

func (r Requirement) listsScheme(id Identity) bool {
	return slices.Contains(r.Schemes, id.Scheme) || id.Scheme == SchemeCredential && slices.Contains(r.Schemes, SchemeDigest)
}

func (r Requirement) namesClient(id Identity) bool {
	return id.Scheme != Anyone.Scheme && id.Scheme != "ip" && (id.Scheme != SchemeDigest || r.AnyDigest)
}

// NeedsLogin reports whether a session must meet its [Requirement] before such an operation. It may always log in, stay
// alive and end, and its frontend may always answer with an error.
func (k OpKind) NeedsLogin() bool {
	return k != OpAuth && k != OpSASL && k != OpPing && k != OpCloseSession && k != OpError
}
