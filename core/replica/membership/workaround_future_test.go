package membership

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// outcome is a change that ends when an error is sent.
type outcome chan error

// Error implements raft.Future.
func (o outcome) Error() error { return <-o }

// The disk of the leader fails during a change. raft shuts down and never tells the outcome. The change ends all the same.
func TestChangeEndsWhenRaftForgetsIt(t *testing.T) {
	ends := make(chan struct{})
	n := &changer{local: &local{Config: &Config{RaftEnds: ends}}}
	done, forgotten := make(outcome, 1), make(outcome)
	done <- raft.ErrNotLeader
	if err := n.await(done); !errors.Is(err, raft.ErrNotLeader) {
		t.Errorf("%v, want the outcome of the change, ErrNotLeader", err)
	}
	close(ends)
	if err := n.await(forgotten); !errors.Is(err, raft.ErrRaftShutdown) {
		t.Errorf("%v, want ErrRaftShutdown", err)
	}
	forgotten <- nil // lets the goroutine of await end
}
