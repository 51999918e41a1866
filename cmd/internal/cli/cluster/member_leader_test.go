package cluster

import (
	"io"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// wordServer starts a server that answers every four-letter word with report. If report is empty, it never answers.
func wordServer(t *testing.T, report string) (address string) {
	t.Helper()
	ln := simtest.Listen(t)
	go func() {
		for nc, err := ln.Accept(); err == nil; nc, err = ln.Accept() {
			_, _ = io.ReadFull(nc, make([]byte, 4))
			if report != "" {
				_, _ = io.WriteString(nc, report)
				nc.Close()
			}
		}
	}()
	return ln.Addr().String()
}

// TestLeader checks that findLeader believes the member that claims to lead, and ignores an address that several members
// share.
func TestLeader(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		leads := wordServer(t, "Grove version: 1\nMode: leader\nNode count: 5\n")
		follows := wordServer(t, "Mode: follower\n")
		members := []sdk.Member{
			{ID: "n1", Clients: follows}, {ID: "n2", Clients: "127.0.0.1:1"}, {ID: "n3", Clients: wordServer(t, "")}, {ID: "n4"},
			{ID: "n5", Clients: leads},
		}
		if got := findLeader(networktest.Context(t), new(cli.Connection), members); got != "n5" {
			t.Errorf("%q leads", got)
		}
		if got := findLeader(networktest.Context(t), new(cli.Connection), []sdk.Member{members[0], members[1], members[3]}); got != "" {
			t.Errorf("%q leads, and nobody does", got)
		}
		if got := findLeader(networktest.Context(t), new(cli.Connection), append(members[:2], sdk.Member{ID: "n5", Clients: leads}, sdk.Member{ID: "n6", Clients: leads})); got != "" {
			t.Errorf("%q leads, where two have one address", got)
		}
	})
}
