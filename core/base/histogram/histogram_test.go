package histogram

import (
	"slices"
	"testing"
	"time"
)

func TestABoundBelongsToItsBucket(t *testing.T) {
	for _, s := range []Scale{{First: 1000, Shift: 2, Bounds: 9}, {First: 100, Shift: 1, Bounds: MaxBounds}} {
		bounds, _ := new(Counts).Read(s)
		for i, bound := range bounds {
			if at, above := s.bucket(bound), s.bucket(bound+1); at != i || above != i+1 {
				t.Errorf("%+v: %d is in bucket %d, and the next value in %d", s, bound, at, above)
			}
		}
		if low, high := s.bucket(-1<<63), s.bucket(1<<63-1); low != 0 || high != s.Bounds {
			t.Errorf("%+v: the extremes are in the buckets %d and %d", s, low, high)
		}
	}
}

func TestDurationsAddUp(t *testing.T) {
	s := Scale{First: int64(time.Second), Shift: 1, Bounds: 2}
	var d Durations
	for _, took := range []time.Duration{-time.Hour, time.Second, 2 * time.Second, time.Minute} {
		d.Add(s, took)
	}
	bounds, within, sum := d.Read(s)
	if !slices.Equal(bounds, []time.Duration{time.Second, 2 * time.Second}) || !slices.Equal(within, []uint64{2, 3, 4}) || sum != 63*time.Second {
		t.Errorf("bounds %v, counts %v, sum %v", bounds, within, sum)
	}
}
