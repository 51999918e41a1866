// Package accounts holds the replicated accounts, roles, tokens and spaces, and decides what they allow. It is part of the
// state in core/state/fsm, so it has no clock, goroutine, I/O or randomness. Package login checks secrets against it.
//
// # Credentials
//
// A client that logs in to the account alice gets two identities: sasl:alice for ACLs, and one of sdk.SchemeCredential that
// names the password, the token or the link that it has used. Every write carries both through the log. The table looks up
// the roles behind a credential at each request, so a change holds from its place in the log on.
//
// # Rights
//
// Outside spaces, ACLs alone decide. Inside one, a role must allow the request too. The limit of a token holds everywhere.
// A few rights need no ACL: an owner resets the ACLs of its space, and some roles write Grove's own nodes (ownnodes.go).
// Those that copy the data or the name of a node, such as its history, follow the rights on that node.
//
// # Entries
//
// An entry never changes after it was put into the table; a change replaces it. So a snapshot can be written, and a
// password be checked, without the lock of the state.
package accounts
