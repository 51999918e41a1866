// Package history reads, compares and restores earlier versions of nodes. The commands grove history, get --version, diff
// and rollback use it, and so do the HTTP API and the console, so all of them give the same results and the same reasons.
//
// The package works over any [Client]: a connection of sdk/client, or an [sdk.Caller] in a frontend. It only reads and
// writes nodes, with the permissions of that client, and validators check its writes like any other.
//
// It does not record history or manage policies. The server records the changes of nodes that have a policy (see
// core/state/history), and 'grove history on' creates a policy. 'grove manual history-reference' describes the nodes in
// which the changes are stored.
package history
