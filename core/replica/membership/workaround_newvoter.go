package membership

import (
	"time"

	"github.com/hashicorp/raft"
)

// Workaround: raft's leader sends the entry that adds a voter before it starts to count that voter's acks. An ack that comes
// in between is lost, and only another entry brings a new one.
//
// Without it a cluster stops for good if its majority needs the new voter, as when it grows from one member or replaces a
// dead one. Delete this file when raft's appendConfigurationEntry sets the voters before it dispatches the entry.

// voteAckTimeout is how long the leader waits for the commit of a new voter before it appends another entry.
const voteAckTimeout = 250 * time.Millisecond

// awaitVoter works like await for a change that adds a voter.
func (c *changer) awaitVoter(f raft.Future) error {
	late := time.AfterFunc(voteAckTimeout, func() { c.raft.Barrier(changeTimeout) }) // f tells the outcome
	defer late.Stop()
	return c.await(f)
}
