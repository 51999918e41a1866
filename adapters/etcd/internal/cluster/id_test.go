package cluster

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestClusterIDChangesWithARestoreAndNotWithAnElection(t *testing.T) {
	const restored = 1_800_000_000_000_000
	id := func(term uint64) uint64 { return clusterID(sdk.Stat{Czxid: 7, Ctime: 9}, term) }
	if id(2) != ID("7 9") || id(1_000_003) != id(2) {
		t.Error("an upgrade changes the ID")
	}
	if id(restored+1) != id(restored+99_999) {
		t.Error("an election changes the ID")
	}
	if id(restored+1) == id(2) || id(restored+1) == id(restored+100_001) {
		t.Error("a restore keeps the ID")
	}
}
