// Package elections tests that the clients of the frontends do not notice the death of the leader. It has only tests.
package elections
