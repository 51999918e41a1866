// Package scheduler divides the write path between parties that delay each other. A party is a space, all writes outside the
// spaces, or the pipelines beside single writes. The gate says which party pays for a write.
//
// A write waits for the log entry before its own, and then for all other writes in its own. So a client with a thousand
// writes in flight slows down every other client, in whatever order the server takes them. Only short entries help:
//
//   - contest.go sees in the log when parties compete. At other times no write needs a turn.
//   - window.go finds how much they may have in flight together, from the delay and the rate that it measures.
//   - demand.go divides that by the parties' weights, and between the members.
//   - lane.go holds one party to its part, and lanes.go keeps the parties of this member in step.
//
// Nothing of this is replicated. Each member limits its own clients, and tells the others their demand.
//
// # Goroutines
//
// Scheduler.Run ends with its context, and waits for the notices that it has sent.
package scheduler
