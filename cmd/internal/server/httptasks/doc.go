// Package httptasks gives the HTTP API the work that it shares with commands: export, import and copy of a subtree, and the
// trial and installation of a rule. Every operation has the identities of the caller. Unlike a command, a task runs in the
// server, so it has limits for nodes and bytes.
package httptasks
