package disk

import (
	"fmt"
	"testing"

	"github.com/hashicorp/raft"
)

// logOf returns a log with entries of these terms, from index 1 on. The term 0 stands for a gap.
func logOf(terms ...uint64) (log []*raft.Log) {
	for i, term := range terms {
		if term > 0 {
			log = append(log, &raft.Log{Index: uint64(i + 1), Term: term})
		}
	}
	return log
}

// A log had the terms 1 1 1 3 3 3, and has lost its entries 2, 3 and 6. It takes from another log only what must be equal.
func TestGapsAreFilledOnlyFromAMatchingLog(t *testing.T) {
	for _, test := range []struct {
		other []*raft.Log
		gaps  string
	}{
		{logOf(1, 1, 1, 3, 3, 3), "[]"},
		{logOf(1, 1, 1, 3, 3, 3, 3, 4), "[]"},
		{logOf(0, 1, 0, 0, 3), "[[3 3] [6 6]]"},
		{logOf(1, 1, 1), "[[2 3] [6 6]]"}, // the leader of term 3 may have had other entries there
		{logOf(1, 2, 2, 2, 2, 2), "[[2 3] [6 6]]"},
		{logOf(1, 1, 1, 3, 3, 4), "[[6 6]]"},
	} {
		remains := &Remains{end: position{3, 6}, entries: logOf(1, 0, 0, 3, 3)}
		remains.Fill(test.other)
		if gaps, whole := remains.Gaps(); fmt.Sprint(gaps) != test.gaps || whole != (test.gaps == "[]") {
			t.Errorf("after %d entries of the other log the gaps are %v, want %s", len(test.other), gaps, test.gaps)
		}
	}
}
