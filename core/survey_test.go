package core

import (
	"strings"
	"testing"
)

func TestMemberOnAllInterfacesIsListedWithItsHost(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := openClusterWith(t, Config{Serves: "[::]:2281"})
		states := c.nodes[0].MemberStates(within(t))
		if len(states) != len(c.list) {
			t.Fatalf("the members are %v", states)
		}
		for i, m := range states {
			host, _, _ := strings.Cut(c.list[i].Addr, ":")
			if m.Clients != host+":2281" {
				t.Errorf("%s at %s serves clients at %q", m.ID, m.Addr, m.Clients)
			}
		}
	})
}

func TestAddressForClients(t *testing.T) {
	for _, c := range []struct{ clients, peer, want string }{
		{"0.0.0.0:2181", "grove-0.grove-servers:2888", "grove-0.grove-servers:2181"},
		{":2181", "[fd00::1]:2888", "[fd00::1]:2181"},
		{"zk1:2181", "10.0.0.1:2888", "zk1:2181"},
		{"[::]:2181", "127.0.0.1:2888", "[::]:2181"},
		{"[::]:2181", "localhost:2888", "[::]:2181"},
		{"[::]:2181", "", "[::]:2181"},
		{"", "10.0.0.1:2888", ""},
	} {
		if got := addressForClients(c.clients, c.peer); got != c.want {
			t.Errorf("%q with the peer address %q is %q, want %q", c.clients, c.peer, got, c.want)
		}
	}
}
