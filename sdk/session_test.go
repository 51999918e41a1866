package sdk

import (
	"encoding/hex"
	"testing"
)

// The passwords are those that a ZooKeeper 3.9.6 gave to sessions with these ids.
func TestDerivedPassword(t *testing.T) {
	for id, want := range map[int64]string{
		0x10000af66a20000: "ac39a288c947080c6af251b3babb09f5",
		0x10000af66a20001: "bf5a9c886993e7505f35b9de8e441ec2",
	} {
		if got := DerivedPassword(id); hex.EncodeToString(got[:]) != want {
			t.Errorf("session %#x: password %x, not %s", id, got, want)
		}
	}
}
