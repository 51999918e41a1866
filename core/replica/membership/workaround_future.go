package membership

import "github.com/hashicorp/raft"

// Workaround: when raft shuts down it forgets changes that its state machine had not applied, and never completes their
// futures (hashicorp/raft, issue 498).
//
// Without it a change of the members that is running while the disk fails would block until the process ends. Delete this
// file when raft completes every future.

// await waits for the outcome of a change, or until this node stops. The goroutine of a future that raft has forgotten stays
// until the process ends.
func (c *changer) await(f raft.Future) error {
	outcome := make(chan error, 1)
	go func() { outcome <- f.Error() }()
	select {
	case err := <-outcome:
		return err
	case <-c.RaftEnds:
		return raft.ErrRaftShutdown
	}
}
