// Package filesync keeps local files equal to a subtree, and runs a command after they have changed. It implements
// 'grove watch --into'.
//
// One goroutine receives the updates of a mirror and merges them in a backlog. [Sync.Run] applies the backlog
// to a tree in memory, writes the files that differ, and runs the command. So no file changes while the command runs,
// and a slow disk or command does not stall the session.
//
// A hidden state directory next to the files contains a lock file, temporary files, and a journal. The journal records which
// files this package may delete, and whether the command still has to run.
//
// With a check, a write first saves the entries that it will replace or remove among the temporary files, and lists its
// steps in an undo log there. Deleting the log makes the write final. A failed check, and a start that finds the log, undo
// the steps.
package filesync
