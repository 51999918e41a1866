package histogram

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

func TestBucketsFollowEachOther(t *testing.T) {
	last := -1
	for _, v := range []uint64{0, 1, 63, 64, 65, 127, 128, 129, 130, 255, 256, 1 << 20, 1<<20 + 1<<14, 1<<63 - 1, 1<<64 - 1} {
		i := bucket(v)
		if i < last || i >= buckets {
			t.Errorf("%d in bucket %d, after %d", v, i, last)
		}
		if top := ceiling(i); top < v || float64(top-v) > float64(v)/subs {
			t.Errorf("%d in bucket %d, which ends at %d", v, i, top)
		}
		if i > 0 && ceiling(i-1) >= v {
			t.Errorf("%d would fit in bucket %d", v, i-1)
		}
		last = i
	}
}

// TestQuantiles compares with the sorted times themselves.
func TestQuantiles(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var whole, half Histogram
	times := make([]time.Duration, 10001)
	for i := range times {
		times[i] = time.Duration(random.ExpFloat64() * float64(time.Millisecond))
		if i%2 == 0 {
			whole.Add(times[i], 1)
		} else {
			half.Add(times[i], 1)
		}
	}
	whole.Merge(&half)
	slices.Sort(times)
	for _, part := range []float64{0.5, 0.9, 0.99, 0.999, 1} {
		want := times[int(part*float64(len(times)-1))]
		if got := whole.Quantile(part); got < want*98/100 || got > want*103/100 {
			t.Errorf("quantile %v is %v, want %v", part, got, want)
		}
	}
	if whole.Count() != uint64(len(times)) {
		t.Errorf("%d times", whole.Count())
	}
	whole.Clear()
	if whole.Quantile(0.5) != 0 || whole.Count() != 0 {
		t.Error("an empty histogram has times")
	}
}
