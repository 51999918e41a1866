package fsm

import (
	"math"
	"testing"
)

func TestVersionsOfAnImportMayWrapAround(t *testing.T) {
	for versions, want := range map[[2]int32]bool{
		{0, 1}: false, {0, 2}: true, {5, 3}: false, {-2, -1}: false, {-2, 0}: false, {-3, 0}: true,
		{math.MaxInt32, math.MinInt32}: false, {math.MaxInt32, math.MinInt32 + 1}: true, {math.MinInt32, math.MaxInt32}: false,
	} {
		if got := skipsVersion(versions[0], versions[1]); got != want {
			t.Errorf("from version %d to %d: skips is %v", versions[0], versions[1], got)
		}
	}
}
