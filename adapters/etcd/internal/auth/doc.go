// Package auth checks etcd's clients against the accounts and spaces of the cluster.
//
// [Guard] stands before all services. It finds the [Caller] of a request by its token or link, and compares the
// request with the caller's rights, and has the server check the keys that a reply shows (shown.go). Writes then
// go through sessions with the caller's identities, so the cluster decides again. [Service] gives out the tokens, and passes
// the requests that manage users and roles on to the cluster, which decides about them; see access.Request.Keys.
//
// # Goroutines
//
// Each caller has one that follows its rights, and ends with the login or after a minute without a call. Guard.Close waits
// for them. A call that waits, such as Lock, has one more until it returns.
package auth
