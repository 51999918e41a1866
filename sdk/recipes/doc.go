// Package recipes coordinates programs: locks, elections, groups and more, made of nodes in Grove or Apache ZooKeeper.
//
// A [Hold] is a lock, or something else that a program holds. It belongs to the session of its client, and ends with it:
//
//   - [Hold.Context] ends when another program may get what is held. The client's own clock ends it after two thirds of the
//     session time-out without a reply from a server, which is before any server lets the session expire. context.Cause
//     tells the reason, which wraps [ErrLost].
//   - A process that was stopped for a while cannot notice that in time: its next instruction may be a write. So each hold
//     has a token, [Hold.Token], which is greater than that of every earlier holder. The program sends it with each request
//     to whatever the lock protects, and that refuses a request whose token is smaller than one that it has seen.
//     For a write to the tree, [Hold.Fence] lets the server make that check.
//   - The node of a lost hold stays until Release, or until the session ends. So the program can finish its work first.
//
// Each ephemeral node belongs to one hold, also when goroutines share a client. A lost reply, an outage or an ended context
// does not make a second node, and leaves none behind: the delete continues in the background until a server confirms it. A
// program that wants to continue after its session has expired uses the recipes inside [client.Run].
//
// After a lost reply a recipe reads what has happened. If later writes hide that, it does not write again, and its error
// wraps [client.ErrUnknownOutcome].
//
// A program can defer a clean-up with a context that may end. [Hold.Release] then works in the background. [Job.Done],
// [Barrier.Lift] and [Publisher.Withdraw] try for up to 5 s if the client is connected, but not after the end of a hold
// from which the context comes.
//
// A recipe without an ACL gives its nodes that of their parent. Missing parents get the ACL of the recipe, or else that of
// the node above. In these, a client that may create and read may also write and delete. The server hides the entries of
// digest users from a client without the admin permission, and all entries from one that may not read either. It copies
// them to folders itself, except in ZooKeeper. The recipes must work for the hidden users too, so
// they open these nodes, and warn through slog:
//
//   - Every client that learns the random name of a contender's node can read it. The warning comes only if it has data.
//   - Every client can read a member of a group, unless only administrators of the parent are hidden.
//   - A new folder is open if the server cannot copy the ACL, if the client sees none of it, or if it lets a user create
//     and read but not delete. Queues and counters also need write. An ACL that grants cdrw avoids the last case.
//
// Below a parent that lets everybody read and create, all these nodes are open.
//
// The nodes have the names that Apache Curator and kazoo use, where these have the same recipe, so that programs in Go,
// Java and Python coordinate with each other. Locks and elections suit both libraries at once. Elsewhere [Layout] chooses.
package recipes
