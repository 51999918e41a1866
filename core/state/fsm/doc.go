// Package fsm is the replicated state machine: the state that is the same on every member, the code that applies log entries
// to it, and the format of its snapshots. The outcome of every write is decided here.
//
// The result of [Machine.Apply] depends only on the state and the entry. So the package has no clock, goroutine, lock,
// network, randomness or configuration; a rule in cmd/internal/checks/lint checks that, also for the packages that it
// imports. Times arrive in the entries.
//
// A running server keeps its Machine in a store.Store, which adds the lock, and learns what Apply does through [Clients] and
// [Server]. Offline tools use a Machine without either, through core.Detached.
package fsm
