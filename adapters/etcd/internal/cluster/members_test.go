package cluster

import (
	"fmt"
	"net"
	"testing"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/grove-coordination/grove/sdk"
)

func TestClientsGetURLsThatTheyCanReach(t *testing.T) {
	for _, test := range []struct{ listen, peer, otherPeer, otherURL, authority, want string }{
		{"0.0.0.0:2379", "127.0.0.1:1", "", "", "db.example:12379", "[http://db.example:12379]"},
		{":2379", "localhost:1", "", "", "[fd00::7]:2379", "[http://[fd00::7]:2379]"},
		{"[::]:2379", "[::1]:1", "", "", "etcd", "[http://10.0.0.9:2379]"},
		{"[::]:2379", "0.0.0.0:1", "", "", "0.0.0.0:2379", "[http://10.0.0.9:2379]"},
		{"0.0.0.0:2379", "127.0.0.1:1", "127.0.0.1:2", "http://0.0.0.0:2479", "db:2379", "[http://db:2379][http://db:2479]"},
		{"0.0.0.0:2379", "a.example:1", "b.example:1", "https://b.example:2379", "lb:443", "[http://a.example:2379][https://b.example:2379]"},
		{"[::]:2379", "[fe80::1%eth0]:1", "", "", "", "[http://[fe80::1%25eth0]:2379]"},
		{"a.example:0", "10.0.0.1:1", "", "", "", "[http://a.example:2379]"},
		{"127.0.0.1:2379", "10.0.0.1:1", "10.0.0.2:1", "http://127.0.0.1:2379", "", "[http://127.0.0.1:2379][]"},
		{"127.0.0.1:2379", "10.0.0.1:1", "10.0.0.1:2", "http://127.0.0.1:2479", "", "[http://127.0.0.1:2379][http://127.0.0.1:2479]"},
	} {
		state := &sdk.Status{NodeID: "a", Members: []sdk.Member{{ID: "a", Addr: test.peer}}}
		if test.otherPeer != "" {
			state.Members = append(state.Members, sdk.Member{ID: "b", Addr: test.otherPeer})
		}
		ctx := peer.NewContext(t.Context(), &peer.Peer{LocalAddr: &net.TCPAddr{IP: net.IPv4(10, 0, 0, 9), Port: 2379}})
		ctx = metadata.NewIncomingContext(ctx, metadata.Pairs(":authority", test.authority))
		s := &Members{URL: ListenURL("http", test.listen, &net.TCPAddr{IP: net.IPv6unspecified, Port: 2379})}
		urls, got := s.urls(state, map[string]string{"b": test.otherURL, "removed": "http://c:1"}), ""
		for _, m := range state.Members {
			got += fmt.Sprint(clientURLs(state, m, urls[m.ID], calledAt(ctx)))
		}
		if got != test.want || len(urls) != len(state.Members) {
			t.Errorf("%+v: got %s of %v", test, got, urls)
		}
	}
}
