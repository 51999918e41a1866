package etcd_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// team adds the space /etcd/NAME and its owner NAME, and returns the context of the owner's calls.
func (s shared) team(name string) context.Context {
	s.manage(access.Request{Do: access.AddSpace, Name: name, Path: "/etcd/" + name})
	s.manage(access.Request{Do: access.AddAccount, Name: name, Password: secret, Roles: []string{name + ".owner"}})
	return s.with(must(s.authenticate(name, "secret")))
}

func (s shared) putAs(ctx context.Context, key string) int64 {
	return must(s.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: []byte("secret")})).Header.Revision
}

// watchFrom returns the first response of a watcher that has events or is canceled.
func (s shared) watchFrom(ctx context.Context, key, end string, start int64) *pb.WatchResponse {
	stream := must(pb.NewWatchClient(s.conn).Watch(ctx))
	create := &pb.WatchCreateRequest{Key: []byte(key), RangeEnd: []byte(end), StartRevision: start, PrevKv: true}
	_ = stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	if created := must(stream.Recv()); created.Canceled {
		return created
	}
	return must(stream.Recv())
}

// everyRead reads the key /team/k at a revision in each way, and returns the errors.
func (s shared) everyRead(ctx context.Context, revision int64) map[string]error {
	one := &pb.RangeRequest{Key: []byte("/team/k"), Revision: revision}
	page := &pb.RangeRequest{Key: []byte("/team/"), RangeEnd: []byte("/team0"), Revision: revision, Limit: 10}
	get := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: one}}
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("/team/other")}}}
	nested := &pb.RequestOp{Request: &pb.RequestOp_RequestTxn{RequestTxn: &pb.TxnRequest{Success: []*pb.RequestOp{get}}}}
	return map[string]error{
		"get":         errOf(s.Range(ctx, one)),
		"page":        errOf(s.Range(ctx, page)),
		"prefix":      errOf(s.Range(ctx, &pb.RangeRequest{Key: page.Key, RangeEnd: page.RangeEnd, Revision: revision})),
		"stream":      errOf(must(s.RangeStream(ctx, page)).Recv()),
		"reading txn": errOf(s.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{get}})),
		"writing txn": errOf(s.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{nested, put}})),
	}
}

func (s shared) expectOfEveryRead(who string, ctx context.Context, revision int64, want error) {
	s.t.Helper()
	for call, err := range s.everyRead(ctx, revision) {
		expectError(s.t, who+": "+call, err, want)
	}
}

func TestRevisionsOfARemovedSpaceCountAsCompacted(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		old, other := s.team("team"), s.team("other")
		outside := s.put("/outside", "", 0)
		written := s.putAs(old, "/team/k")
		deleted := must(s.DeleteRange(old, &pb.DeleteRangeRequest{Key: []byte("/team/k")})).Header.Revision
		s.manage(access.Request{Do: access.RemoveSpace, Name: "team"})
		hidden := func(who string, ctx context.Context) {
			s.expectOfEveryRead(who, ctx, written, rpctypes.ErrGRPCCompacted)
			s.expectOfEveryRead(who+" after the delete", ctx, deleted, nil)
			for _, start := range []int64{1, deleted} {
				expect(t, who+": where a watcher may start", s.watchFrom(ctx, "/team/", "/team0", start).CompactRevision, deleted+1)
			}
			expect(t, who+": a watcher from there", len(s.watchFrom(ctx, "/team/", "/team0", deleted+1).Events) > 0, true)
		}
		hidden("another team", other)
		hidden("a client without a login", t.Context())
		expect(t, "other keys keep their revisions", len(s.watchFrom(other, "/outside", "", outside).Events), 1)

		s.manage(access.Request{Do: access.RemoveAccount, Name: "team"})
		hidden("the owner of a new space there", s.team("team"))
		s.manage(access.Request{Do: access.AddAccount, Name: "boss", Password: secret, Roles: []string{access.AdminRole}})
		s.expectOfEveryRead("an administrator", s.with(must(s.authenticate("boss", "secret"))), written, nil)
	})
}

func TestAuthDisableOpensEarlierRevisionsAsInEtcd(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		users := withUsers(t, s.frontend)
		written := s.putAs(s.with(users.tokens["root"]), "/team/k")
		users.must("root: put /team/k", "root: disable")
		s.expectOfEveryRead("a client without a login", t.Context(), written, nil)
	})
}

func TestACLsNarrowTheReadsOfAnAccount(t *testing.T) {
	withShared(t, func(t *testing.T, s shared) {
		owner, operator := s.team("team"), openSession(t, s.node, sdk.Super)
		reader, key := s.user("reader", "/etcd/team", sdk.PermAll), []byte("/team/k")
		s.putAs(owner, "/team/a")
		written := s.putAs(owner, "/team/k")
		s.expectOfEveryRead("before the ACL", reader, 0, nil)
		watch := s.watchAs(reader, "/team")
		onlyOwner := []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: sdk.SchemeSASL, ID: "team"}}}
		must(operator.Do(t.Context(), sdk.Op{Kind: sdk.OpSetACL, Path: "/etcd/team/k", ACL: onlyOwner, Version: sdk.AnyVersion}))

		denied := rpctypes.ErrGRPCPermissionDenied
		s.expectOfEveryRead("the reader", reader, 0, denied)
		s.expectOfEveryRead("the reader at a revision", reader, written, denied)
		expectError(t, "a compare", errOf(s.Txn(reader, &pb.TxnRequest{Compare: []*pb.Compare{{Key: key}}})), denied)
		expectError(t, "a delete that returns the key", errOf(s.DeleteRange(reader, &pb.DeleteRangeRequest{Key: key, PrevKv: true})), denied)
		expect(t, "a new watcher", s.watchFrom(reader, "/team/k", "", 0).CancelReason, denied.Error())
		first := &pb.RangeRequest{Key: []byte("/team/"), RangeEnd: []byte("/team0"), Limit: 1}
		expectError(t, "a page before the key", errOf(s.Range(reader, first)), nil)
		first.Limit, first.CountOnly = 0, true
		expect(t, "the count, which is that of a list", must(s.Range(reader, first)).Count, 3)

		expect(t, "the owner's delete", must(s.DeleteRange(owner, &pb.DeleteRangeRequest{Key: key, PrevKv: true})).Deleted, 1)
		expect(t, "the open watcher", must(watch.Recv()).CancelReason, denied.Error())
		expectError(t, "the deleted key", errOf(s.Range(reader, &pb.RangeRequest{Key: key, Revision: written})), denied)
		s.expectOfEveryRead("the owner", owner, written, nil)
	})
}

func TestTeamsHaveSpacesAmongKeysWithEtcdsLogins(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, s shared) {
		users := newTeller(t, s.conn)
		users.must("x: user-add root top", "x: give root root")
		ann := s.team("ann")
		s.manage(access.Request{Do: access.AddAccount, Name: "boss", Password: secret, Roles: []string{access.AdminRole}})
		users.must("boss: login secret", "boss: enable", "root: login top")
		bob := s.team("bob")
		s.expectOfEveryCall("ann", ann, "/ann", nil)
		s.expectOfEveryCall("bob", bob, "/bob", nil)
		s.expectOfEveryCall("ann", ann, "/bob", rpctypes.ErrGRPCPermissionDenied)
		s.expectOfEveryCall("bob", bob, "/outside", rpctypes.ErrGRPCPermissionDenied)
		s.expectOfEveryCall("nobody", t.Context(), "/outside", rpctypes.ErrGRPCUserEmpty)
		users.must("root: put /outside", "root: compact")
		count := must(openSession(t, s.node).Do(t.Context(), sdk.Op{Kind: sdk.OpGetAllChildrenNumber, Path: "/"})).Count
		s.putAs(ann, "/ann/one-more")
		expect(t, "the nodes that a stranger counts", must(openSession(t, s.node).Do(t.Context(), sdk.Op{Kind: sdk.OpGetAllChildrenNumber, Path: "/"})).Count, count)
		users.expect("root: disable", "the space ann lies among the keys")
		for name, want := range map[string]string{"etcd": "the space ann lies in the space etcd", "": "spaces cannot nest"} {
			request := access.Request{Do: access.RemoveSpace, Name: name, Force: true}
			if name == "" {
				request = access.Request{Do: access.AddSpace, Name: "deeper", Path: "/etcd/ann/deeper"}
			}
			reply, _ := s.node.Access(t.Context(), sdk.Operator{Identities: []sdk.Identity{sdk.Super}}, request)
			expect(t, reply.Error, strings.Contains(reply.Error, want), true)
		}
	})
}

// withLogins tells a story at a port like that of 'grove init', where only the certificate "listed" needs no login.
// The function connect returns a client with the certificate of a name; the story begins with one that has none.
func withLogins(t *testing.T, story func(t *testing.T, s shared, connect func(name string) shared)) {
	t.Parallel()
	simtest.Run(t, func(t *testing.T) {
		public, private, _ := ed25519.GenerateKey(nil)
		authority := &x509.Certificate{Subject: pkix.Name{CommonName: "ca"}, NotAfter: time.Now().AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true}
		file := filepath.Join(t.TempDir(), "server.pem")
		text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: must(x509.CreateCertificate(rand.Reader, authority, authority, public, private))})
		expect(t, "writing the authority", os.WriteFile(file+".ca", text, 0o600), nil)
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(private))})...)
		expect(t, "writing the certificate", os.WriteFile(file, text, 0o600), nil)
		node := openNode(t)
		f := serve(t, node, map[string]any{
			"private": true, "tls_cert": file, "tls_key": file, "tls_ca": file + ".ca", "clients": []string{"listed"}, "logins": true,
		})
		connect := func(name string) shared {
			config := &tls.Config{InsecureSkipVerify: true}
			if name != "" {
				template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: authority.NotAfter}
				signed := must(x509.CreateCertificate(rand.Reader, template, authority, public, private))
				config.Certificates = []tls.Certificate{{Certificate: [][]byte{signed}, PrivateKey: private}}
			}
			client := *f
			client.conn = must(grpc.NewClient("passthrough:///"+strings.TrimPrefix(f.url, "https://"), grpc.WithTransportCredentials(credentials.NewTLS(config)),
				grpc.WithContextDialer(func(_ context.Context, address string) (net.Conn, error) { return simtest.Dial(t, address), nil })))
			t.Cleanup(func() { _ = client.conn.Close() })
			client.KVClient, client.LeaseClient = pb.NewKVClient(client.conn), pb.NewLeaseClient(client.conn)
			return shared{&client, node}
		}
		story(t, connect(""), connect)
	})
}

func TestTeamsNeedOnlyTheirPasswordsAtAPortWithLogins(t *testing.T) {
	withLogins(t, func(t *testing.T, s shared, connect func(string) shared) {
		listed, denied := connect("listed"), rpctypes.ErrGRPCPermissionDenied
		listed.put("/outside/k", "", 0)
		ann, bob := s.team("ann"), s.team("bob")
		s.expectOfEveryCall("ann", ann, "/ann", nil)
		s.expectOfEveryCall("bob", bob, "/bob", nil)
		s.expectOfEveryCall("ann", ann, "/bob", denied)
		listed.expectOfEveryCall("the listed client", t.Context(), "/ann", denied)
		users := newTeller(t, s.conn)
		users.must("ann: login secret", "bob: login secret", "ann: lease a", "ann: put /ann/k a", "ann: lease e", "bob: lease b")
		users.expect("bob: leases", "3") // with those of its lock and its campaign
		for _, step := range []string{
			"lease-end a", "lease-end e", "renew e", "put /bob/k e", "lease-get a keys", "compact", "snapshot", "user-add eve pass",
			"get /outside/k", "get /outside/ /outside0", "watch /outside/k", "put /outside/k", "put /new", "del /outside/k",
		} {
			users.expect("bob: "+step, "permission denied")
		}
	})
}

func TestPortWithLoginsServesNoStranger(t *testing.T) {
	withLogins(t, func(t *testing.T, s shared, connect func(string) shared) {
		s.manage(access.Request{Do: access.AddAccount, Name: "eve", Password: secret})
		for _, stranger := range []shared{s, connect("unlisted")} {
			users := newTeller(t, stranger.conn)
			for _, step := range []string{"get /k", "put /k", "watch /k", "lease a", "members", "user-add root top"} {
				users.expect("x: "+step, "user name is empty")
			}
			users.expect("x: login guess", "authentication failed")
			expectError(t, "a wrong token", errOf(stranger.Range(s.with("abc.17"), &pb.RangeRequest{Key: allKeys})), rpctypes.ErrGRPCInvalidAuthToken)
			users.must("eve: login secret")
			for _, step := range []string{"get /k", "put /k", "compact", "snapshot", "user-add root top"} {
				users.expect("eve: "+step, "permission denied")
			}
		}
		admin, remote := withUsers(t, connect("listed").frontend), newTeller(t, s.conn)
		remote.must("app: login pass", "app: put /app")
		admin.must("root: disable")
		synctest.Wait()
		remote.expect("app: get /app", "permission denied")
	})
}

func TestLinksLogInAtAPortWithLogins(t *testing.T) {
	withLogins(t, func(t *testing.T, s shared, connect func(string) shared) {
		s.team("ann")
		s.team("bob")
		carl, address := s.team("carl"), []sdk.Identity{{Scheme: "ip", ID: "127.0.0.0/8"}}
		s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", Identities: address})
		s.manage(access.Request{Do: access.ChangeAccount, Name: "bob", Identities: []sdk.Identity{{Scheme: "x509", ID: "CN=bob"}}})
		bob, denied := connect("bob"), rpctypes.ErrGRPCPermissionDenied
		s.expectOfEveryCall("the address", t.Context(), "/ann", nil)
		bob.expectOfEveryCall("the certificate", t.Context(), "/bob", nil)
		bob.expectOfEveryCall("the certificate", t.Context(), "/ann", denied)
		bob.expectOfEveryCall("a password beside both", carl, "/ann", denied)
		bob.expectOfEveryCall("a password beside both", carl, "/bob", denied)
		s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveIdentities: address})
		s.expectOfEveryCall("the address without its link", t.Context(), "/ann", rpctypes.ErrGRPCUserEmpty)
	})
}

func TestReaderOfTheRootIsNoOperator(t *testing.T) {
	withLogins(t, func(t *testing.T, s shared, connect func(string) shared) {
		connect("listed").put("/secret", "x", 0)
		s.manage(access.Request{Do: access.AddAccount, Name: "eve", Password: secret})
		acl := []sdk.ACL{
			{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "sasl", ID: "etcd-frontend"}},
			{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "sasl", ID: "eve"}},
		}
		must(openSession(t, s.node, sdk.Super).Do(t.Context(), sdk.Op{Kind: sdk.OpSetACL, Path: "/etcd", ACL: acl, Version: sdk.AnyVersion}))
		users := newTeller(t, s.conn)
		users.must("eve: login secret")
		for _, step := range []string{"get /secret", "user-add root top", "enable", "compact"} {
			users.expect("eve: "+step, "permission denied")
		}
	})
}

func TestUserOfKeysManagesNothingAfterAuthDisable(t *testing.T) {
	withLogins(t, func(t *testing.T, s shared, connect func(string) shared) {
		listed, remote := withUsers(t, connect("listed").frontend), newTeller(t, s.conn)
		remote.must("app: login pass")
		listed.must("root: disable")
		synctest.Wait()
		remote.expect("app: give app root", "permission denied")
		remote.expect("app: enable", "permission denied")
	})
}
