package fsm

import (
	"testing"

	"github.com/grove-coordination/grove/core/replica/batch"
	"github.com/grove-coordination/grove/core/state/feature"
	"github.com/grove-coordination/grove/core/state/txn"
)

const hourMillis = 3_600_000

var slips = []int64{5000, 70_000, hourMillis, 24 * hourMillis}

// electAt begins a term at each time, each with a thousand transactions.
func electAt(t *testing.T, m *Machine, times ...int64) *Machine {
	for _, now := range times {
		if err := m.Apply(&batch.Entry{Term: m.Term + 1, Time: now}, []txn.Txn{{Kind: txn.Continue}, {Kind: txn.Clock, Steady: 1}}); err != nil {
			t.Fatal(err)
		}
		m.Zxid += 1000
	}
	return m
}

// restoreAbove restores a backup at a time, and expects higher numbers than a lost cluster has.
func restoreAbove(t *testing.T, lost, backup *Machine, now int64) *Machine {
	t.Helper()
	before := comparedNumbers(lost)
	_, predicted := backup.continuation(now)
	leadAfterRestore(t, backup, now)
	if backup.Zxid != predicted {
		t.Errorf("the zxid is %#x, and the leader has expected %#x", backup.Zxid, predicted)
	}
	for name, number := range comparedNumbers(backup) {
		if number <= before[name] {
			t.Errorf("%d ms after the first backup, %s goes from %d to %d", now-savedAt, name, before[name], number)
		}
	}
	return backup
}

func TestBackupFromBeforeAClockSlip(t *testing.T) {
	for _, slip := range slips {
		lost := electAt(t, savedMachine(t, feature.Newest), savedAt+slip, savedAt+1000, savedAt+2000)
		restoreAbove(t, lost, savedMachine(t, feature.Newest), savedAt+slip+1000)
	}
}

// The backup is restored again and again, while the clock passes its zxid.
func TestBackupFromAfterAClockSlip(t *testing.T) {
	for _, slip := range slips {
		backup := func() *Machine { return electAt(t, savedMachine(t, feature.Newest), savedAt+slip, savedAt) }
		lost := electAt(t, backup(), savedAt+slip/2)
		for tenths := int64(6); tenths < 20; tenths++ {
			lost = restoreAbove(t, lost, backup(), savedAt+slip*tenths/10+1)
		}
	}
}

// A restore with a clock that is 70 s ahead moves the revisions too. Two minutes later, no backup needs to know of that.
func TestRestoreDuringAClockSlip(t *testing.T) {
	backup := func() *Machine {
		m := savedMachine(t, feature.Newest)
		return restoreAbove(t, m, m, savedAt+70_000)
	}
	lost := restoreAbove(t, backup(), backup(), savedAt+1000)
	lost = restoreAbove(t, lost, backup(), savedAt+2000)
	restoreAbove(t, lost, savedMachine(t, feature.Newest), savedAt+120_000)
}

// The zxids have jumped at level 5. After the upgrade they jump no more, and backups of both levels follow each other.
func TestClusterThatHasJumped(t *testing.T) {
	jumped := func() *Machine { return electAt(t, savedMachine(t, 5), savedAt+70_000, savedAt) }
	if got, want := jumped().Zxid, int64(savedAt<<10+1<<44+1000); got != want {
		t.Fatalf("the zxid is %#x, and release 0.5.0 has %#x", got, want)
	}
	upgraded := func() *Machine {
		m := jumped()
		m.applyRaise(feature.Newest)
		return electAt(t, m, savedAt-1000, savedAt+70_000, savedAt)
	}
	lost := upgraded()
	for i, backup := range []*Machine{jumped(), upgraded(), jumped()} {
		lost = restoreAbove(t, lost, backup, savedAt+hourMillis+int64(i)*1000)
	}
	first, oldCopy := electAt(t, upgraded(), savedAt+1000), electAt(t, upgraded(), savedAt+2000)
	if _, replaced := oldCopy.Feed.Replaced(first.Zxid); !replaced {
		t.Errorf("an old copy of the folder uses the zxid %#x again", first.Zxid)
	}
}
