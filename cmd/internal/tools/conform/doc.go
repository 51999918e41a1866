// Package conform checks whether a program is a correct plugin frontend, in whatever language it was written. It starts the
// program as a server would, together with a real core in this process, and simulates what happens in production: clients
// come and go, answers are slow, the leader changes, changes are compacted, and the process is suspended, killed and asked
// to end.
//
// The package does not know the protocol between the frontend and its clients. The caller may give a command that plays a
// client. Without one, clients only connect and disconnect, and checks that need more are skipped.
//
// [Run] does all checks. Each check is a function of the [*trial], in the order of the list checks. A check passes the
// program that it leaves running to the next one. One goroutine serves the program, and one plays each client. They end with
// their check or with Run.
package conform
