package batch

import "testing"

func TestLargeRecordKeepsOutNoSmallOne(t *testing.T) {
	const full = Resume - 1 + MaxLargeRecord
	if !Fits(Resume-1, MaxLargeRecord) || Fits(Resume, MaxLargeRecord) || Fits(full, 1<<20) || !Fits(full, 100) || Fits(2*MaxQueued, 100) {
		t.Error("a queue takes one large record, and beside it only a bounded number of small ones")
	}
}
