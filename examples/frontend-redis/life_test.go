package main

import (
	"testing"
	"time"
)

// A client that sets a time to live again and again must not use up the leases of the cluster.
func TestKeysShareLeasesThatEndLateAndNeverEarly(t *testing.T) {
	for ttl, late := range map[time.Duration]time.Duration{
		time.Millisecond: time.Second, 8192 * time.Second: time.Second, 8193 * time.Second: 2 * time.Second, maxTTL: maxTTL / 4000,
	} {
		leases, now := map[int64]bool{}, time.Unix(1_800_000_000, 0)
		for range 20_000 {
			lease := leaseFor(now, ttl)
			if end, ours := endOf(lease); !ours || end.Before(now.Add(ttl)) || end.After(now.Add(ttl+late)) {
				t.Fatalf("a key that lives for %v ends after %v", ttl, end.Sub(now))
			}
			leases[lease], now = true, now.Add(ttl/20_000)
		}
		if len(leases) > 8193 {
			t.Errorf("%d leases within one time to live of %v", len(leases), ttl)
		}
	}
}
