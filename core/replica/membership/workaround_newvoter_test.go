package membership

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// barrierStore ends a change when raft appends a barrier.
type barrierStore struct {
	*raft.InmemStore
	change outcome
}

func (s barrierStore) StoreLogs(logs []*raft.Log) error {
	if logs[0].Type == raft.LogBarrier {
		s.change <- nil
	}
	return s.InmemStore.StoreLogs(logs)
}

// raft has lost the ack of a new voter, so only the next entry commits the change. The leader appends one.
func TestANewVoterWhoseAckIsLostGetsAnotherEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := raft.DefaultConfig()
		config.LocalID, config.LogOutput = "n1", io.Discard
		store := barrierStore{raft.NewInmemStore(), make(outcome, 1)}
		address, transport := raft.NewInmemTransport("n1")
		leader, err := raft.NewRaft(config, new(raft.MockFSM), store, store, raft.NewInmemSnapshotStore(), transport)
		if err != nil {
			t.Fatal(err)
		}
		if err := leader.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: address}}}).Error(); err != nil {
			t.Fatal(err)
		}
		<-leader.LeaderCh()
		ends := make(chan struct{})
		limit := time.AfterFunc(changeTimeout, func() { close(ends) })
		defer limit.Stop()
		if err := (&changer{local: &local{Config: &Config{RaftEnds: ends}, raft: leader}}).awaitVoter(store.change); err != nil {
			t.Errorf("the change ends with %v", err)
			store.change <- nil // lets the goroutine of await end
		}
		if err := leader.Shutdown().Error(); err != nil {
			t.Error(err)
		}
	})
}
