package fsm

import (
	"maps"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/core/state/txn"
	"github.com/grove-coordination/grove/sdk"
)

const (
	savedAt    = 1_800_000_000_000
	fullLimits = "/zookeeper/quota/full/zookeeper_limits"
)

// savedMachine returns the state of a backup. From level 3 on it has two counted subtrees, one of them with a full quota.
func savedMachine(t *testing.T, level uint64) *Machine {
	m := New(feed.Limits{})
	apply(t, m, savedAt, txn.Txn{Kind: txn.Raise, Level: level}, open)
	if !m.Level.Has(feature.Extensions) {
		return m
	}
	session := m.Zxid
	for seq, op := range []sdk.Op{
		{Kind: sdk.OpPut, Path: "/keys"}, {Kind: sdk.OpCountRevisions, Path: "/keys"},
		{Kind: sdk.OpPut, Path: "/full/keys"}, {Kind: sdk.OpCountRevisions, Path: "/full/keys"},
		{Kind: sdk.OpPut, Path: fullLimits, Data: []byte("countHardLimit=2")}, {Kind: sdk.OpPut, Path: "/zookeeper/quota/full/zookeeper_stats"},
		{Kind: sdk.OpPut, Path: "/full/keys/refused"},
	} {
		apply(t, m, savedAt, txn.Txn{Kind: txn.Write, Session: session, Seq: uint64(seq), Identities: superuser.Identities, Op: op})
	}
	if _, exists := m.Tree.Stat("/full/keys/refused"); exists || len(comparedNumbers(m)) != 3 {
		t.Fatalf("the quota has room, or a subtree is missing: %v", comparedNumbers(m))
	}
	return m
}

func comparedNumbers(m *Machine) map[string]int64 {
	numbers := maps.Collect(tree.CountedRoots(m.Tree))
	numbers["zxid"] = m.Zxid
	return numbers
}

// leadAfterRestore applies the entry of the first leader, which may change nothing but numbers.
func leadAfterRestore(t *testing.T, m *Machine, now int64) {
	entry := batch.Entry{Term: m.Term + RestoreTerms + 1, Time: now}
	nodes, sessions := m.Tree.Len(), m.Sessions.Len()
	for _, record := range FirstRecords(&m.State, entry.Term, now) {
		entry.Records = append(entry.Records, txn.Append(nil, &record))
	}
	records, err := new(Decoder).Decode([]batch.Entry{entry})
	if err == nil {
		err = m.Apply(&entry, records)
	}
	if err != nil || m.Tree.Len() != nodes || m.Sessions.Len() != sessions {
		t.Fatalf("%d nodes and %d sessions have become %d and %d: %v", nodes, sessions, m.Tree.Len(), m.Sessions.Len(), err)
	}
	if data, _, _, exists := m.Tree.Get(fullLimits); exists && string(data) != "countHardLimit=2" {
		t.Errorf("the quota has become %q", data)
	}
	if again := FirstRecords(&m.State, entry.Term+1, now); again != nil {
		t.Errorf("the next leader begins with %v", again)
	}
}

// A backup is restored twice within a second, and then a backup of the second cluster. Each cluster leaves room for the
// writes of the one before, also if the clock is behind that of the backup.
func TestRestoresGiveOutNoNumberTwice(t *testing.T) {
	for level := uint64(feature.First); level <= feature.Newest; level++ {
		for _, delay := range []int64{3_600_000, 1000, -30_000, -savedAt / 2} {
			if level == feature.First && delay < 0 {
				continue // the time of that level never goes back
			}
			first, second := savedMachine(t, level), savedMachine(t, level)
			before := comparedNumbers(first)
			for i, m := range []*Machine{first, second, second} {
				leadAfterRestore(t, m, savedAt+delay+int64(i)*1000)
				for name, number := range comparedNumbers(m) {
					if number < before[name]+100_000 {
						t.Errorf("level %d, %d ms later, restore %d: %s is %d after %d", level, delay, i+1, name, number, before[name])
					}
				}
				before = comparedNumbers(m)
			}
			if uint64(second.Level) != max(level, feature.Floor) {
				t.Errorf("level %d has become %d", level, second.Level)
			}
		}
	}
}
