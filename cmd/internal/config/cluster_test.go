package config

import (
	"os"
	"path/filepath"
	"testing"
)

// Release 0.1.0 stored the name 8 for a node.id of 010. Its data folder opens without a change of the configuration.
func TestNodeKeepsItsStoredName(t *testing.T) {
	for _, test := range []struct{ id, stored, want string }{
		{"010", "8\n", "8"}, {"1.10", "1.1\n", "1.1"}, {"0x10", "16\n", "16"},
		{"010", "010\n", "010"}, {"010", "", "010"}, {"n1", "n2\n", "n1"}, {"010", "9\n", "010"},
	} {
		dir := t.TempDir()
		if test.stored != "" {
			if err := os.WriteFile(filepath.Join(dir, "node.id"), []byte(test.stored), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		c, err := Load(Sources{File: written(t, "node: {id: "+test.id+"}\ndata: {dir: "+dir+"}\n")})
		if err != nil || c.NodeID != test.want {
			t.Errorf("node.id %s, stored %q: %q, %v; want %q", test.id, test.stored, c.NodeID, err, test.want)
		}
	}
}

func TestRangeOfTheElectionTimeout(t *testing.T) {
	for value, valid := range map[string]bool{"100ms": true, "5s": true, "99ms": false, "5001ms": false, "0s": false, "1000": false} {
		_, err := Load(parsed(t, "--cluster.election_timeout="+value))
		if (err == nil) != valid {
			t.Errorf("%s: %v", value, err)
		}
	}
}
