//go:build slow && unix

package main

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nats-io/nats.go/jetstream"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// withEtcd is a configuration with a port for etcd's clients, and the superuser admin:secret.
var withEtcd = "etcd.listen: 127.0.0.1:0\nauth.super: [\"digest:" + digest.Identity([]byte("admin:secret")).ID + "\"]\n"

// another returns a second server for the same test.
func (s *reloadable) another() *reloadable {
	return &reloadable{t: s.t, ctx: s.ctx, dir: s.t.TempDir()}
}

// grove runs a command against the server, and returns its output, and its exit status unless that is 0.
func (s *reloadable) grove(args ...string) string {
	out, err := s.command(append(args, "--server", s.address("ZooKeeper clients"), "--timeout", "2m", "--retry")...).CombinedOutput()
	if err != nil {
		return string(out) + err.Error()
	}
	return string(out)
}

func (s *reloadable) expect(got, pattern string) {
	s.t.Helper()
	if !regexp.MustCompile(pattern).MatchString(got) {
		s.t.Fatalf("got  %s\nwant %s\n%s", got, pattern, s.logged())
	}
}

func (s *reloadable) etcdURL() string { return s.frontendURL("etcd") }

// frontendURL waits until a supervised frontend serves, and returns its URL.
func (s *reloadable) frontendURL(name string) (url string) {
	s.t.Helper()
	s.until("the port of "+name, func() bool {
		var page struct{ Frontends []plugins.State }
		_, text := s.get(s.address("admin")+"/status", "")
		s.must(json.Unmarshal([]byte(text), &page))
		if i := slices.IndexFunc(page.Frontends, func(p plugins.State) bool { return p.Name == name }); i >= 0 {
			url = page.Frontends[i].Where
		}
		return url != ""
	})
	return url
}

// etcdClient connects to the port for etcd's clients; without TLS if conf is nil.
func (s *reloadable) etcdClient(conf *tls.Config) pb.KVClient {
	return pb.NewKVClient(s.etcdConn(conf))
}

func (s *reloadable) etcdConn(conf *tls.Config) *grpc.ClientConn {
	security := insecure.NewCredentials()
	if conf != nil {
		security = credentials.NewTLS(conf)
	}
	_, address, _ := strings.Cut(s.etcdURL(), "://")
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(security), grpc.WithNoProxy())
	s.must(err)
	s.t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// whileUnavailable repeats a request that a busy machine has delayed beyond the frontend's timeout.
func whileUnavailable[R any](s *reloadable, send func() (R, error)) (response R, err error) {
	s.until("an answer at etcd's port", func() bool {
		response, err = send()
		return status.Code(err) != codes.Unavailable
	})
	return response, err
}

func (s *reloadable) putKey(kv pb.KVClient, key, value string) (revision int64, err error) {
	response, err := whileUnavailable(s, func() (*pb.PutResponse, error) {
		return kv.Put(s.ctx, &pb.PutRequest{Key: []byte(key), Value: []byte(value)})
	})
	return response.GetHeader().GetRevision(), err
}

func (s *reloadable) mustPutKey(kv pb.KVClient, key, value string) int64 {
	s.t.Helper()
	revision, err := s.putKey(kv, key, value)
	s.must(err)
	return revision
}

func (s *reloadable) getKey(kv pb.KVClient, key string, revision int64) (*pb.RangeResponse, error) {
	return whileUnavailable(s, func() (*pb.RangeResponse, error) {
		return kv.Range(s.ctx, &pb.RangeRequest{Key: []byte(key), Revision: revision})
	})
}

// expectKey checks the value of a key, and returns the response.
func (s *reloadable) expectKey(kv pb.KVClient, key, value string) *pb.RangeResponse {
	s.t.Helper()
	response, err := s.getKey(kv, key, 0)
	s.must(err)
	if len(response.Kvs) != 1 || string(response.Kvs[0].Value) != value {
		s.t.Fatalf("%s: got %v, want %q", key, response.Kvs, value)
	}
	return response
}

// published waits for a message in the stream of the embedded NATS server.
func (s *reloadable) published(subject string) (message *jetstream.RawStreamMsg) {
	s.t.Helper()
	s.until(subject, func() bool {
		conn, err := connectNATS(s.await(0, natsStarted))
		if err != nil {
			return false
		}
		defer conn.Close()
		js, err := jetstream.New(conn)
		s.must(err)
		stream, err := js.Stream(s.ctx, "GROVE")
		if err == nil {
			message, err = stream.GetLastMsgForSubject(s.ctx, subject)
		}
		return err == nil
	})
	return message
}

func TestEtcdKeysAreOrdinaryNodes(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", withEtcd)
	s.start()
	kv := s.etcdClient(nil)
	s.expect(s.grove("validator", "install", "ttl", "--format=json", "--path", "/etcd/app/*", "--cel", "new.ttl >= 20", "--message", "ttl is below 20",
		"--auth", "admin:secret"), `^[^:]*$|installed`)
	s.grove("history", "on", "/etcd/app", "--auth", "admin:secret")

	s.mustPutKey(kv, "/app/config", `{"ttl": 30}`)
	_, err := s.putKey(kv, "/app/config", `{"ttl": 5}`)
	s.expect(status.Convert(err).Message(), `^refused by ttl: /etcd/app/config: ttl is below 20$`)
	s.expect(s.grove("get", "/etcd/app/config"), `^\{"ttl": 30\}\n$`)
	s.expect(s.grove("history", "/etcd/app/config"), `sasl:etcd-frontend .*created`)
	s.expect(string(s.published("grove.created.etcd.app.config").Data), `^\{"ttl": 30\}$`)
}

func TestOnlyListedCertificatesReadPrivateEtcdKeys(t *testing.T) {
	s := newReloadable(t)
	s.certificate("server")
	annText, ann := s.certificate("ann")
	bobText, bob := s.certificate("bob")
	eveText, eve := s.certificate("eve")
	const secured = "etcd.tls: need\netcd.clients_file: clients\ntls: {certificate: server.pem, key: server.pem, client_ca: ca.pem}\n"
	s.write("koanf.yaml", withEtcd+secured)
	s.write("ca.pem", annText+bobText)
	s.write("clients", "# a comment\r\nann\r\neve\r\n")
	s.start()
	expectAccepted := func(want string) {
		t.Helper()
		for name, conf := range map[string]*tls.Config{"ann": ann, "bob": bob, "eve": eve, "nobody": {InsecureSkipVerify: true}} {
			answers := func() bool { return s.answers(s.etcdURL(), conf, "GET /version HTTP/1.0\r\n\r\n") }
			if strings.Contains(want, name) {
				s.until("an answer for "+name, answers)
			} else if answers() {
				t.Errorf("%s is accepted, and not only %s", name, want)
			}
		}
	}
	expectAccepted("ann")

	s.mustPutKey(s.etcdClient(ann), "/secret", "hunter2")
	s.expect(s.grove("get", "/etcd/secret"), `^grove: get /etcd/secret: not authorized`)
	s.expect(s.grove("get", "/etcd/secret", "--auth", "admin:secret"), `^hunter2\n$`)
	if m := s.published("grove.created.etcd.secret"); len(m.Data) > 0 || m.Header.Get("Grove-Withheld") != "true" {
		t.Errorf("NATS has %q with %v", m.Data, m.Header)
	}
	_, vitals := s.get(s.address("admin")+"/vitals", "")
	s.expect(vitals, `(?s)"tls.certificate".*"tls.client_ca"`)

	s.write("ca.pem", annText+bobText+eveText)
	expectAccepted("ann eve") // authorities need no reload
	s.write("clients", "# nobody\n")
	s.reload("the old settings stay.*etcd.clients_file: clients has no names")
	s.write("clients", "bob\neve\n")
	s.write("koanf.yaml", withEtcd+secured+"nats.users_file: missing")
	s.reload("the old settings stay.*missing")
	expectAccepted("ann eve")

	s.write("koanf.yaml", withEtcd+secured)
	s.reload("level=INFO.*the configuration was reloaded")
	expectAccepted("bob eve")
}

// Clients that have moved from an etcd know only its authority. A reload returns to the server's own files.
func TestEtcdPortHasCertificatesOfItsOwn(t *testing.T) {
	s := newReloadable(t)
	s.certificate("server")
	s.certificate("former")
	_, ann := s.certificate("ann")
	_, kube := s.certificate("kube")
	const secured = "etcd.tls: need\ntls: {certificate: server.pem, key: server.pem, client_ca: ann.pem}\n"
	s.write("koanf.yaml", withEtcd+secured+"etcd.certificate: former.pem\netcd.key: former.pem\netcd.client_ca: kube.pem\n")
	s.start()
	expect := func(server string, accepted, refused *tls.Config) {
		t.Helper()
		accepted.VerifyConnection = func(state tls.ConnectionState) error {
			if name := state.PeerCertificates[0].Subject.CommonName; name != server {
				return fmt.Errorf("the certificate is that of %s", name)
			}
			return nil
		}
		const request = "GET /version HTTP/1.0\r\n\r\n"
		s.until("an answer of "+server, func() bool { return s.answers(s.etcdURL(), accepted, request) })
		if refused.VerifyConnection = nil; s.answers(s.etcdURL(), refused, request) {
			t.Errorf("%s accepts the other authority too", server)
		}
	}
	expect("former", kube, ann)
	s.write("koanf.yaml", withEtcd+secured)
	s.reload("level=INFO.*the configuration was reloaded")
	expect("server", ann, kube)
}

func TestCommonNameIsEtcdsUserAndPassesNoOtherLogin(t *testing.T) {
	s := newReloadable(t)
	s.certificate("server")
	rootText, root := s.certificate("root")
	annText, ann := s.certificate("ann")
	bobText, bob := s.certificate("bob")
	const secured = "etcd.tls: need\netcd.clients: [root, ann, bob]\ntls: {certificate: server.pem, key: server.pem, client_ca: ca.pem}\n"
	s.write("koanf.yaml", withEtcd+secured+"nats.enabled: false\nzookeeper.require: [sasl]\nsasl.users: ['super:secret']\n")
	s.write("ca.pem", rootText+annText+bobText)
	s.start()
	call := func(as *tls.Config, method string, request any) string {
		_, err := whileUnavailable(s, func() (any, error) {
			return nil, s.etcdConn(as).Invoke(s.ctx, "/etcdserverpb."+method, request, new(emptypb.Empty))
		})
		return status.Convert(err).Message()
	}
	keys := &authpb.Permission{PermType: authpb.Permission_WRITE, Key: []byte("/ann/"), RangeEnd: []byte("/ann0")}
	s.expect(call(root, "Auth/UserAdd", &pb.AuthUserAddRequest{Name: "root", Password: "top"})+
		call(root, "Auth/UserGrantRole", &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"})+
		call(root, "Auth/AuthEnable", &pb.AuthEnableRequest{})+
		call(root, "Auth/UserAdd", &pb.AuthUserAddRequest{Name: "ann", Options: &authpb.UserAddOptions{NoPassword: true}})+
		call(root, "Auth/RoleAdd", &pb.AuthRoleAddRequest{Name: "writer"})+
		call(root, "Auth/RoleGrantPermission", &pb.AuthRoleGrantPermissionRequest{Name: "writer", Perm: keys})+
		call(root, "Auth/UserGrantRole", &pb.AuthUserGrantRoleRequest{User: "ann", Role: "writer"})+
		call(ann, "KV/Put", &pb.PutRequest{Key: []byte("/ann/k")}), `^$`)
	s.expect(call(ann, "KV/Range", &pb.RangeRequest{Key: []byte("/ann/k")}), `permission denied`)
	s.expect(call(bob, "KV/Put", &pb.PutRequest{Key: []byte("/ann/k")}), `permission denied`)
	s.expect(call(bob, "Auth/UserList", &pb.AuthUserListRequest{}), `user name not found`)

	s.expect(s.grove("ls", "/", "--user", "etcd/root:top"), `^grove: .*(wrong|refused)`)
	s.expect(s.grove("role", "show", "etcd/writer", "--sasl", "super:secret"), `allows: keys=/ann/\*:cdw\nusers: etcd/ann`)
}

func TestEarlierDataGetsNewEtcdRevisions(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", withEtcd+"nats.enabled: false")
	s.start()
	kv := s.etcdClient(nil)
	saved := s.mustPutKey(kv, "/color", "red")
	s.expect(s.grove("backup", "save", "red.grove", "--auth", "admin:secret"), "has the data")
	lost := s.mustPutKey(kv, "/color", "green")

	s.grove("backup", "restore", "red.grove", "--path", "/etcd", "--auth", "admin:secret")
	before := s.expectKey(kv, "/color", "red")
	if got := before.Kvs[0].ModRevision; got != lost+1 {
		t.Errorf("a restore of the subtree has written revision %d after %d", got, lost)
	}

	restored := s.another()
	out, err := s.command("backup", "restore", "red.grove", "--data", restored.path("grove-data")).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	restored.write("koanf.yaml", withEtcd+"nats.enabled: false")
	restored.start()
	kv = restored.etcdClient(nil)
	after := restored.expectKey(kv, "/color", "red")
	if after.Header.Revision < saved+1_000_000_000 || after.Kvs[0].ModRevision != saved || after.Header.RaftTerm < before.Header.RaftTerm+1000 {
		t.Errorf("saved at revision %d of term %d, and restored as %v", saved, before.Header.RaftTerm, after)
	}
	if after.Header.ClusterId == before.Header.ClusterId {
		t.Error("the restored cluster has the ID of the saved one")
	}
	_, err = restored.getKey(kv, "/color", lost)
	s.expect(status.Convert(err).Message(), "has been compacted")
}

func TestEtcdCopyOnce(t *testing.T) {
	from := newReloadable(t)
	to := from.another()
	for _, s := range []*reloadable{from, to} {
		s.write("koanf.yaml", withEtcd+"nats.enabled: false")
		s.start()
	}
	kv := from.etcdClient(nil)
	from.mustPutKey(kv, "/a", "1")
	from.mustPutKey(kv, "b", "2")
	last := from.mustPutKey(kv, "/a", "3")
	out, err := from.command("etcd", "copy", "--once", from.etcdURL(), to.etcdURL()).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	from.expect(string(out), "the same 2 keys and 0 leases")
	if got := to.expectKey(to.etcdClient(nil), "/a", "3").Kvs[0]; got.ModRevision != last {
		t.Errorf("the copy has %v, and the original revision %d", got, last)
	}
}

func TestAnEtcdPortInUseIsReported(t *testing.T) {
	s := newReloadable(t)
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	defer taken.Close()
	s.write("koanf.yaml", "nats.enabled: false\netcd.listen: "+taken.Addr().String())
	s.start()
	problem := regexp.MustCompile(`(?i)problem .*the frontend etcd .*address already in use`)
	s.until("the doctor's finding", func() bool { return problem.MatchString(s.grove("doctor")) })
}

func TestTheEtcdFrontendRunsInTheServer(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", withEtcd+"nats.enabled: false")
	s.start()
	s.mustPutKey(s.etcdClient(nil), "/color", "red")
	s.expect(s.grove("frontend", "list", "--auth", "admin:secret"), `etcd +running +0 +- +http://127`)
	for _, name := range []string{"up", "sessions", "operations_total", "messages_total"} {
		s.metric("grove_plugin_" + name + `{plugin="etcd"} [1-9]`)
	}
	s.metric(`grove_frontend_etcd_requests_total{code="OK",method="Put",plugin="etcd"} 1`)

	open, err := net.Dial("tcp", strings.TrimPrefix(s.etcdURL(), "http://"))
	s.must(err)
	defer open.Close()
	_, err = io.WriteString(open, "GET /version HTTP/1.1\r\nHost: etcd\r\n\r\n")
	s.must(err)
	_, err = open.Read(make([]byte, 1))
	s.must(err)
	s.expect(s.grove("frontend", "restart", "etcd", "--auth", "admin:secret"), `restarted`)
	_, _ = io.Copy(io.Discard, open) // ends with the connection
	s.expectKey(s.etcdClient(nil), "/color", "red")
	s.metric(`grove_plugin_restarts_total{plugin="etcd"} 1`)
}

func TestTheEtcdFrontendAlsoRunsAsAPlugin(t *testing.T) {
	s := newReloadable(t)
	grant, err := json.Marshal(etcd.Grant("/etcd"))
	s.must(err)
	s.write("koanf.yaml", `nats.enabled: false
frontends: [{name: etcd, command: grove, args: [frontend, etcd], config: {listen: "127.0.0.1:0"}, grant: `+string(grant)+`}]`)
	s.start()
	kv := s.etcdClient(nil)
	first := s.mustPutKey(kv, "/color", "red")
	s.mustPutKey(kv, "/color", "green")
	s.expectKey(kv, "/color", "green")
	earlier, err := s.getKey(kv, "/color", first)
	s.must(err)
	s.expect(string(earlier.Kvs[0].Value), "^red$")
	_, err = s.getKey(kv, "/color", first+100)
	s.expect(status.Convert(err).Message(), "future revision")
	_, err = kv.Compact(s.ctx, &pb.CompactionRequest{Revision: first + 1})
	s.must(err)
	_, err = s.getKey(kv, "/color", first)
	s.expect(status.Convert(err).Message(), "has been compacted")
	s.metric(`grove_plugin_received_bytes_total{plugin="etcd"} [1-9]`)
}

// TestImportedEtcdMemberServesInEtcdsFolder imports a file whose data-dir has etcd's files, with another port than etcd's.
func TestImportedEtcdMemberServesInEtcdsFolder(t *testing.T) {
	s := newReloadable(t)
	_, free, err := net.SplitHostPort(freeAddress(t))
	s.must(err)
	port, err := strconv.Atoi(free)
	s.must(err)
	s.must(os.MkdirAll(s.path("data/member/snap"), 0o700))
	s.write("etcd", "ETCD_DATA_DIR=data\nETCD_AUTO_TLS=true\nETCD_LISTEN_CLIENT_URLS='https://127.0.0.1:"+strconv.Itoa(port-100)+"'\n")
	command := exec.CommandContext(s.ctx, "grove", "config", "import", "etcd", "-o", "koanf.yaml", "--port-offset", "100")
	command.Dir = s.dir
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s.start()
	s.expect(s.etcdURL(), "^https://127.0.0.1:"+free+"$")
	_, err = s.putKey(s.etcdClient(&tls.Config{InsecureSkipVerify: true}), "/color", "red")
	s.must(err)
}
