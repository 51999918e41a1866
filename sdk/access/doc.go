// Package access manages the accounts, roles, tokens and spaces of a cluster.
//
// A program builds a [Request] and sends it with [Do], through a connection of package client. The program hashes passwords
// and makes tokens itself, with [HashPassword] and [NewToken], so a request has no secret in clear text.
//
// Times are milliseconds since the Unix epoch, and durations are milliseconds.
package access
