package etcd_test

import (
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func TestATeamReadsThePrefixOfItsSpaceWithoutASlash(t *testing.T) {
	withLogins(t, func(t *testing.T, s shared, connect func(string) shared) {
		listed, root := connect("listed"), sdk.KeyRoot("/etcd")
		listed.put("other/k", "", 0)
		s.manage(access.Request{Do: access.AddSpace, Name: "proxy", Path: root.Path("traefik")})
		s.manage(access.Request{Do: access.AddAccount, Name: "proxy", Password: secret, Roles: []string{"proxy.owner"}})
		team := s.with(must(s.authenticate("proxy", "secret")))
		written := s.putAs(team, "traefik/a")
		s.putAs(team, "traefik/b")
		reads := func(prefix string, want error) {
			t.Helper()
			span := sdk.KeyPrefix(prefix)
			all := &pb.RangeRequest{Key: []byte(span.Start), RangeEnd: []byte(span.End)}
			get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: all}}
			put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("traefik/c")}}}
			for call, err := range map[string]error{
				"get":   errOf(s.Range(team, all)),
				"page":  errOf(s.Range(team, &pb.RangeRequest{Key: all.Key, RangeEnd: all.RangeEnd, Limit: 1})),
				"count": errOf(s.Range(team, &pb.RangeRequest{Key: all.Key, RangeEnd: all.RangeEnd, CountOnly: true})),
				"txn":   errOf(s.Txn(team, &pb.TxnRequest{Success: []*pb.RequestOp{put, get}})),
			} {
				expectError(t, prefix+": "+call, err, want)
			}
			expect(t, prefix+": the watcher is canceled", s.watchFrom(team, span.Start, span.End, written).Canceled, want != nil)
			said := s.manage(access.Request{Do: access.Can, Name: "proxy", Operation: "read", Path: root.Path(prefix), Prefix: true}).Decision
			expect(t, fmt.Sprint(prefix, ": ", said), said.Allowed, want == nil)
		}
		denied := rpctypes.ErrGRPCPermissionDenied
		reads("traefik", nil)
		reads("traefi", denied)
		reads("other/", denied)
		for _, neighbour := range []string{"traefik-staging", "traefik2/k"} {
			listed.put(neighbour, "private", 0)
			reads("traefik", denied)
			reads("traefik/", nil)
			written = must(listed.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte(neighbour)})).Header.Revision + 1
			s.putAs(team, "traefik/a")
			reads("traefik", nil)
		}
		s.manage(access.Request{Do: access.AddSpace, Name: "next", Path: root.Path("traefik3")})
		reads("traefik", denied)
	})
}
