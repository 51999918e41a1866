package membership

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/replica/cluster"
)

func TestErrorsOfMembersNameTheNextStep(t *testing.T) {
	refused := errors.New("refused")
	wildcard, loopback := cluster.Member{ID: "n1", Addr: "[::]:2888"}, cluster.Member{ID: "n2", Addr: "127.0.0.1:2888"}
	remote := cluster.Member{ID: "n3", Addr: "10.0.0.3:2888"}
	for want, err := range map[string]error{
		"its name h does not resolve (no such host): start it": withNextStep(fmt.Errorf("dial: %w", &net.DNSError{Name: "h", Err: "no such host"})),
		"remote error: tls: bad certificate: check tls.peer_":  withNextStep(errors.New("remote error: tls: bad certificate")),
		"it belongs to another cluster: 0000000000000003, and": withNextStep(errOf(refuseOtherCluster(1, 3))),
		"other machines cannot reach n1 at [::]:2888":          withLocalAddress(refused, remote, wildcard),
		"other machines cannot reach n2 at 127.0.0.1:2888":     withLocalAddress(refused, loopback, remote),
		"refused": withLocalAddress(refused, loopback, wildcard),
	} {
		if !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
