package etcd_test

import "testing"

// etcd rounds the time down, and some has always passed. Its own tests expect less than the TTL, however fast the server is.
func TestANewLeaseHasLessThanItsTTLLeft(t *testing.T) {
	withShared(t, func(t *testing.T, s shared) {
		lease := s.grantFor(90)
		expect(t, "at once", s.secondsLeft(lease), 89)
	})
}
