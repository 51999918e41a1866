package cookie

import (
	"testing"
	"time"
)

// TestCookie checks that xid, flags and age survive, also when the clock wraps around.
func TestCookie(t *testing.T) {
	for _, xid := range []int32{0, 1, -1, -8, 1<<31 - 1, -1 << 31} {
		for _, flags := range []uint64{0, Last, SASL, Keeper, Last | SASL | Keeper} {
			for _, clock := range []uint64{0, 1, clockMask - 1, clockMask, clockMask + 1, 1<<63 + 5} {
				c := New(xid, flags, clock)
				if Xid(c) != xid || c&(Last|SASL|Keeper) != flags || Age(c, clock+7) != 7*time.Microsecond {
					t.Errorf("%d, %#x at %d: %#x, %v", xid, flags, clock, c, Age(c, clock+7))
				}
			}
		}
	}
}
