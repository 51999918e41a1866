// Package credentials holds what a server needs to check logins and TLS handshakes: users, superusers, the keytab,
// certificates and authorities.
//
// [Read] reads and checks all of it into a [Set], which does not change. A [Store] holds the set that is in force, and the
// parts of the server ask it at each login and each handshake. So a reload replaces everything at once, or nothing.
// Only the certificates and authorities of a set also follow their files between reloads.
// [Set.Lost] says which of the open connections must end then.
package credentials
