package machine

import (
	"net/netip"
	"path/filepath"
	"testing"
	"time"
)

// A name resolves until the soak breaks the name service, and the clock jumps with the same file.
func TestMachineFollowsItsFile(t *testing.T) {
	file, m := filepath.Join(t.TempDir(), "machine.json"), new(Machine)
	resolve := func(state State) ([]string, error) {
		if err := state.Write(file); err != nil {
			t.Fatal(err)
		}
		if err := m.read(file); err != nil {
			t.Fatal(err)
		}
		return m.Resolver().LookupHost(t.Context(), "n1.soak.test")
	}
	if found, err := resolve(State{Address: netip.MustParseAddr("127.0.0.7")}); len(found) != 1 || found[0] != "127.0.0.7" {
		t.Errorf("a healthy machine resolves the name to %v; error %v", found, err)
	}
	if found, err := resolve(State{ClockOffset: 48 * time.Hour}); err == nil {
		t.Errorf("a machine without DNS resolves the name to %v", found)
	}
	if ahead := time.Until(m.Now()); ahead < 47*time.Hour {
		t.Errorf("the clock is %v ahead", ahead)
	}
}
