package clienttest

import (
	"bytes"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// This file has what an administrator does to a server. Each method ends the test if it fails.

// Manage changes accounts, roles, tokens or spaces as an administrator.
func (s *Server) Manage(t testing.TB, requests ...access.Request) {
	t.Helper()
	for _, request := range requests {
		_, err := s.node.Access(t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, request)
		if err != nil {
			t.Fatalf("%s %s: %v", request.Do, request.Name, err)
		}
	}
}

// FrontendHost returns the host of a frontend whose entry has this name and these grants. Like a member, it first creates
// the key roots of the grants.
func (s *Server) FrontendHost(t testing.TB, name string, grants ...string) sdk.Host {
	t.Helper()
	grant, err := plugins.ParseGrant(grants)
	check(t, err)
	host, err := plugins.Spec{Name: name, Grant: grant}.Host(t.Context(), s.node)
	check(t, err)
	return host
}

// Restore starts another server with a backup of this server's data.
func (s *Server) Restore(t testing.TB) *Server {
	t.Helper()
	admin := sdk.NewReopeningCaller(s.node, sdk.Login{Identities: []sdk.Identity{sdk.Super}})
	defer admin.Close()
	ask := func(request core.BackupRequest) core.BackupReply {
		result, err := admin.Do(t.Context(), sdk.Op{Kind: sdk.OpReconfig, Members: new(request.Reshape())})
		check(t, err)
		reply, err := core.ParseBackupReply(string(result.Data))
		if err != nil || reply.Error != "" {
			t.Fatalf("read the backup: %v %s", err, reply.Error)
		}
		return reply
	}
	var state bytes.Buffer
	head := ask(core.BackupRequest{Do: "begin", Decided: true})
	for part := head; !part.End; state.Write(part.Data) {
		part = ask(core.BackupRequest{Do: "read", ID: head.ID})
	}
	snapshot, err := disk.DecompressSnapshot(&state)
	check(t, err)
	backup, err := core.MarkRestored(disk.Backup{
		Snapshot: snapshot, Index: head.Index, Term: head.Term, Entries: func(func(disk.Stored, error) bool) {},
	})
	check(t, err)
	return start(t, s.secured, &backup)
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
