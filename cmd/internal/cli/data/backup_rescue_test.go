package data

import (
	"context"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// sickMachines is a network in which an address says what a connection attempt meets.
type sickMachines struct{ network.Network }

func (sickMachines) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	switch address {
	case "runs":
		conn, other := net.Pipe()
		return conn, other.Close()
	case "refuses":
		return nil, syscall.ECONNREFUSED
	case "no route":
		return nil, syscall.EHOSTUNREACH
	case "no name":
		return nil, &net.DNSError{Err: "no such host", IsNotFound: true}
	case "refuses at its first address only":
		<-ctx.Done()
		return nil, syscall.ECONNREFUSED
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestRescueNeedsProofThatAMemberHasStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expect := func(n1, n2, want string, confirmed ...string) {
			t.Helper()
			members := []cluster.Member{{ID: "n1", Addr: n1}, {ID: "n2", Addr: n2}, {ID: "n1", Addr: n1}} // from the log and the settings
			if err := requireStopped(network.With(t.Context(), sickMachines{}), members, confirmed); !strings.HasSuffix(fmt.Sprint(err), want) {
				t.Errorf("n1 %s, n2 %s, --stopped %q: got %v, want the end %q", n1, n2, confirmed, err, want)
			}
		}
		expect("refuses", "refuses", "<nil>")
		for _, silent := range []string{"drops packets", "no route", "no name", "refuses at its first address only"} {
			expect(silent, "refuses", "add n1 to --stopped")
			expect(silent, silent, "add n2 to --stopped", "n1")
			expect(silent, silent, "<nil>", "n1", "n2")
			expect(silent, "runs", "add --force", "n2")
		}
	})
}
