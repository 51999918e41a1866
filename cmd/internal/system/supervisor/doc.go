// Package supervisor runs a command so that none of its processes outlives a deadline, the command itself, or this program.
// The commands lock, elect and register call [Job.Run].
//
// This program cannot keep that promise alone, because a user can stop or kill it. So on Unix, it starts its own executable
// again as a supervisor, which starts the command:
//
//	this program ── orders ──► supervisor ──► command ──► descendants
//	             ◄── report ──
//
// Each order renews the deadline. The supervisor ends all processes of the job when the command exits, when the deadline
// comes near, when an order says so, or when the pipe of the orders closes. It has a process group of its own, so signals
// from a terminal do not reach it.
//
// On Linux both processes are subreapers: the supervisor adopts every orphan of the job, and this program adopts and ends
// them if the supervisor is killed. Other Unix systems give orphans to init, so the supervisor finds only those in the
// command's own process group. On Windows there is no supervisor, and this program kills only the command.
package supervisor
