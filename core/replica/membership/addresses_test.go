package membership

import "testing"

// A single node takes the address on which it listens, unless that says less than the one in its log.
func TestWhichAddressOfASingleNodeCounts(t *testing.T) {
	for _, c := range []struct {
		own, inLog string
		want       bool
	}{
		{"10.0.0.1:2888", "10.0.0.1:2888", false},
		{"10.0.0.1:2888", "127.0.0.1:2888", true},
		{"10.0.0.1:2888", "[::]:2888", true},
		{"[::]:2888", "127.0.0.1:2888", true},
		{"[::]:2888", "grove.example:2888", false},
		{"[::]:2889", "grove.example:2888", true},
	} {
		if got := replaces(c.own, c.inLog); got != c.want {
			t.Errorf("%s replaces %s: %v, want %v", c.own, c.inLog, got, c.want)
		}
	}
}
