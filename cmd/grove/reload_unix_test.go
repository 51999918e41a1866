//go:build slow && unix

package main

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// hangLimit ends a test of a reloadable server that hangs.
const hangLimit = 6 * time.Minute

// reloadable is a server process in a process group of its own, whose files a test changes.
type reloadable struct {
	t      *testing.T
	ctx    context.Context
	dir    string
	cmd    *exec.Cmd
	output *os.File // the test's end of the server's stdout and stderr
	stderr *os.File // takes the server's stderr instead, unless it is nil

	mu  sync.Mutex // guards log
	log string
}

func newReloadable(t *testing.T) *reloadable {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), hangLimit)
	t.Cleanup(cancel)
	return &reloadable{t: t, ctx: ctx, dir: t.TempDir()}
}

func (s *reloadable) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatalf("%v\n%s", err, s.logged())
	}
}

func (s *reloadable) path(name string) string { return filepath.Join(s.dir, name) }

func (s *reloadable) write(name, text string) {
	s.must(os.WriteFile(s.path(name), []byte(text), 0o600))
}

// start starts the server on free ports, with the file koanf.yaml.
func (s *reloadable) start(flags ...string) {
	s.cmd = exec.Command("grove", "serve", "--config", "koanf.yaml", "--data.min_free", "80MiB")
	for _, key := range []string{"listen.zookeeper", "listen.http", "listen.admin", "listen.peer", "nats.listen"} {
		s.cmd.Args = append(s.cmd.Args, "--"+key, "127.0.0.1:0")
	}
	s.cmd.Args = append(s.cmd.Args, flags...)
	s.cmd.Env = append(os.Environ(), steadyVariable+"=1", "RUNTIME_DIRECTORY=.") // the whole path may be too long for a socket
	output, in, err := os.Pipe()
	s.must(err)
	defer in.Close()
	s.output, s.cmd.Dir, s.cmd.Stdout, s.cmd.Stderr, s.cmd.SysProcAttr = output, s.dir, in, in, &syscall.SysProcAttr{Setpgid: true}
	if s.stderr != nil {
		s.cmd.Stderr = s.stderr
	}
	process, err := testcluster.StartProcess(s.cmd)
	s.must(err)
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(output); lines.Scan(); {
			s.mu.Lock()
			s.log += lines.Text() + "\n"
			s.mu.Unlock()
		}
	})
	s.t.Cleanup(func() {
		_ = process.Signal(syscall.SIGTERM) // it may have ended
		if err := process.Wait(); err != nil {
			process.Kill()
			s.t.Errorf("the server has ended with %v:\n%s", err, s.logged())
		}
		_ = output.Close()
		reading.Wait()
	})
}

func (s *reloadable) logged() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log
}

// until waits until done returns true.
func (s *reloadable) until(what string, done func() bool) {
	s.t.Helper()
	for !done() {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-s.ctx.Done():
			s.t.Fatalf("waited in vain for %s:\n%s", what, s.logged())
		}
	}
}

// await waits for a pattern in the output after its first from bytes, and returns the pattern's last group.
func (s *reloadable) await(from int, pattern string) string {
	s.t.Helper()
	var match []string
	re := regexp.MustCompile(pattern)
	s.until(pattern, func() bool { match = re.FindStringSubmatch(s.logged()[from:]); return match != nil })
	return match[len(match)-1]
}

// address returns what the banner says about a port.
func (s *reloadable) address(port string) string { return s.await(0, `(?m)^  `+port+`  +(\S+)`) }

const natsStarted = `the embedded NATS server has started.* listen=(\S+)`

// reload sends SIGHUP to the process group, and checks the line with the outcome.
func (s *reloadable) reload(want string) {
	s.t.Helper()
	from := len(s.logged())
	s.must(syscall.Kill(-s.cmd.Process.Pid, syscall.SIGHUP))
	if line := s.await(from, `.*(?:the configuration was reloaded|the reload has failed).*`); !regexp.MustCompile(want).MatchString(line) {
		s.t.Fatalf("got  %s\nwant %s", line, want)
	}
}

// command returns a command that runs as the ExecReload of the server's unit does.
func (s *reloadable) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(s.ctx, "grove", args...)
	cmd.Dir, cmd.Env = s.dir, s.cmd.Env
	return cmd
}

// get returns the status and the body of a page. login is USER:PASSWORD, or empty.
func (s *reloadable) get(url, login string) (int, string) {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.ctx, http.MethodGet, url, nil)
	s.must(err)
	if user, password, ok := strings.Cut(login, ":"); ok {
		request.SetBasicAuth(user, password)
	}
	response, err := http.DefaultClient.Do(request)
	s.must(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	s.must(err)
	return response.StatusCode, string(body)
}

// metric waits until the metrics have a line that starts with a pattern.
func (s *reloadable) metric(pattern string) {
	s.t.Helper()
	re := regexp.MustCompile("(?m)^" + pattern)
	s.until(pattern, func() bool { _, page := s.get(s.address("admin")+"/metrics", ""); return re.MatchString(page) })
}

// dial opens a session with a login. The caller must close it.
func (s *reloadable) dial(scheme, login string) (*client.Client, error) {
	return client.Dial(s.ctx, client.Config{
		Servers: []string{s.address("ZooKeeper clients")}, Timeout: 40 * time.Second, Auth: []client.Credential{{Scheme: scheme, Secret: []byte(login)}},
	})
}

// proves reports whether a login at the ZooKeeper port gives an identity of the scheme proved.
func (s *reloadable) proves(scheme, login, proved string) bool {
	c, err := s.dial(scheme, login)
	if err != nil {
		return false
	}
	defer c.Close()
	result, _ := c.Do(s.ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	for _, identity := range result.Who {
		if identity.Scheme == proved {
			return true
		}
	}
	return false
}

// certificate writes NAME.pem with a self-signed certificate for 127.0.0.1 and its key. It returns the file's text, and a
// configuration for a client that presents this certificate and accepts every server.
func (s *reloadable) certificate(name string) (string, *tls.Config) {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	s.must(err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotAfter: time.Now().Add(24 * time.Hour),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	s.must(err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	s.must(err)
	text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})) + string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
	s.write(name+".pem", text)
	return text, &tls.Config{
		InsecureSkipVerify: true, ClientSessionCache: tls.NewLRUClientSessionCache(4), ServerName: "127.0.0.1",
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, nil
		},
	}
}

// answers reports whether a TLS port answers a request of a client.
func (s *reloadable) answers(address string, conf *tls.Config, request string) bool {
	conn, err := (&tls.Dialer{Config: conf}).DialContext(s.ctx, "tcp", strings.TrimPrefix(address, "https://"))
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(s.ctx, func() { conn.Close() })()
	_, _ = io.WriteString(conn, request) // the read fails too
	n, _ := conn.Read(make([]byte, 1))
	return n == 1
}

// withPasswords returns a configuration in which the superuser admin, the SASL user bob and the NATS user nat have one
// password. The NATS user stays never changes.
func withPasswords(password string) string {
	return fmt.Sprintf("auth.super: [%q]\nsasl.users: [bob:%s]\nnats.users: [nat:%[2]s, stays:same]\n",
		"digest:"+digest.Identity([]byte("admin:"+password)).ID, password)
}

// connectNATS connects without reconnecting, so that the test sees a lost connection.
func connectNATS(url string, options ...nats.Option) (*nats.Conn, error) {
	return nats.Connect(url, append(options, nats.NoReconnect(), nats.Timeout(hangLimit))...)
}

// natsAccepts reports whether a client can connect. If the test wants that, it tries until it can, because nats-server hangs
// up on a client that a busy machine delays for too long.
func (s *reloadable) natsAccepts(want bool, url string, options ...nats.Option) (accepted bool) {
	s.t.Helper()
	s.until("a connection to NATS", func() bool {
		conn, err := connectNATS(url, options...)
		conn.Close()
		accepted = err == nil
		return accepted || !want
	})
	return accepted
}

// expectPassword checks at every frontend whether a password of withPasswords is in force.
func (s *reloadable) expectPassword(password string, want bool) {
	s.t.Helper()
	_, super := s.get(s.address("console, HTTP API")+"/v1/whoami", "admin:"+password)
	_, bob := s.get(s.address("console, HTTP API")+"/v1/whoami", "bob:"+password)
	feed, _ := s.get(s.address("admin")+"/feed?from=0", "admin:"+password)
	for where, got := range map[string]bool{
		"digest":          s.proves("digest", "admin:"+password, "super"),
		"SASL":            s.proves("sasl", "bob:"+password, "sasl"),
		"HTTP, superuser": strings.Contains(super, `"super":true`),
		"HTTP, SASL user": strings.Contains(bob, "sasl:bob"),
		"admin port":      feed != http.StatusUnauthorized,
		"NATS":            s.natsAccepts(want, s.await(0, natsStarted), nats.UserInfo("nat", password)),
	} {
		if got != want {
			s.t.Errorf("%s: password %s works: %v", where, password, got)
		}
	}
}

func TestHangupReloadsPasswords(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", withPasswords("first"))
	s.start("--log.audit", "audit.log")
	s.expectPassword("first", true)
	session, err := s.dial("sasl", "bob:first")
	s.must(err)
	defer session.Close()
	stays, err := connectNATS(s.await(0, natsStarted), nats.UserInfo("stays", "same"))
	s.must(err)
	defer stays.Close()
	revoked, err := connectNATS(s.await(0, natsStarted), nats.UserInfo("nat", "first"))
	s.must(err)
	defer revoked.Close()

	s.write("none.conf", "authorization {")
	for mistake, cause := range map[string]string{
		"log.level: loud":                           "log.level",
		"sasl.users_file: missing":                  "sasl.users_file: .*missing",
		"kerberos.keytab: none.conf":                "none.conf is not a keytab",
		"nats.users_file: none.conf":                "nats: users_file: none.conf",
		"frontends: [{name: w, command: ./absent}]": "frontends: w: .*absent",
	} {
		s.write("koanf.yaml", withPasswords("second")+mistake)
		s.must(os.Rename(s.path("audit.log"), s.path("audit.old")))
		s.reload("level=ERROR.*the old settings stay.*" + cause)
	}
	s.metric("grove_config_last_reload_successful 0")
	if _, vitals := s.get(s.address("admin")+"/vitals", ""); !strings.Contains(vitals, `"failed"`) {
		t.Errorf("the doctor cannot learn of the failure: %s", vitals)
	}
	s.expectPassword("first", true)

	s.write("koanf.yaml", withPasswords("second")+"log.level: debug\nsweep.interval: 2m\n"+
		"frontends: [{name: w, command: grove-writing, grant: [write], config: {path: /w}}]")
	s.must(os.Rename(s.path("audit.log"), s.path("audit.old")))
	s.reload("need a restart.* keys=sweep.interval$")
	_, err = os.Stat(s.path("audit.log"))
	s.must(err)
	s.metric("grove_config_last_reload_successful 1")
	s.metric("grove_config_keys_needing_restart 1")
	s.metric(`grove_plugin_up{plugin="w"} 1`)
	s.expectPassword("second", true)
	s.expectPassword("first", false)
	s.await(0, "level=DEBUG")

	s.await(0, `its login was revoked.* user=bob`)
	renewed, err := s.dial("sasl", "bob:second")
	s.must(err)
	defer renewed.Close()
	_, err = renewed.Create(s.ctx, "/bob", nil, sdk.ModePersistent, []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "auth"}}})
	s.must(err)
	s.until("the audit log", func() bool {
		text, _ := os.ReadFile(s.path("audit.log"))
		return strings.Contains(string(text), "/bob")
	})
	s.until("the end of a revoked NATS connection", revoked.IsClosed)

	// A signal to every process of the service reaches the NATS process too.
	_, status := s.get(s.address("admin")+"/status", "")
	_, pid, _ := strings.Cut(strings.ReplaceAll(status, " ", ""), `"pid":`)
	number, err := strconv.Atoi(pid[:strings.IndexAny(pid, ",\n}")])
	s.must(err)
	s.must(syscall.Kill(number, syscall.SIGHUP))
	s.reload("need a restart")
	s.must(stays.FlushTimeout(hangLimit))

	// The NATS process keeps the new users when it starts again.
	from := len(s.logged())
	s.must(syscall.Kill(number, syscall.SIGKILL))
	if url := s.await(from, natsStarted); !s.natsAccepts(true, url, nats.UserInfo("nat", "second")) {
		t.Error("the NATS process has started with the old users")
	}
}

func TestHangupReloadsAuthorities(t *testing.T) {
	s := newReloadable(t)
	s.certificate("server")
	s.certificate("renewed")
	annText, ann := s.certificate("ann")
	benText, ben := s.certificate("ben")
	configure := func(own, authorities string) {
		s.write("ca.pem", authorities)
		s.write("koanf.yaml", fmt.Sprintf("tls: {certificate: %s, key: %[1]s, client_ca: ca.pem, client_auth: need}\n"+
			"nats: {tls_cert: %[1]s, tls_key: %[1]s, tls_ca: ca.pem}", own))
	}
	expect := func(name string, conf *tls.Config, want bool) {
		t.Helper()
		for port, got := range map[string]bool{
			"ZooKeeper": s.answers(s.address("ZooKeeper clients, TLS"), conf, "srvr"),
			"HTTP":      s.answers(s.address("console, HTTP API, TLS"), conf, "GET / HTTP/1.0\r\n\r\n"),
			"NATS":      s.natsAccepts(want, s.await(0, natsStarted), nats.Secure(conf)),
		} {
			if got != want {
				t.Errorf("%s accepts %s: %v", port, name, got)
			}
		}
	}
	configure("server.pem", annText)
	s.start("--listen.zookeeper_tls", "127.0.0.1:0", "--listen.http_tls", "127.0.0.1:0")
	expect("ann", ann, true)
	expect("ben", ben, false)
	for _, frontend := range []string{"zookeeper", "http", "nats"} {
		s.metric(`grove_login_failures_total{frontend="` + frontend + `",mechanism="certificate"} 1`)
	}

	s.write("ca.pem", benText)
	expect("ann, without a reload", ann, false)
	expect("ben, without a reload", ben, true)
	s.write("ca.pem", annText)
	expect("ann again", ann, true)

	configure("renewed.pem", "no certificate")
	s.reload("the old settings stay.*tls.client_ca")
	expect("ann", ann, true)

	configure("renewed.pem", benText)
	s.reload("level=INFO")
	expect("ann, who could resume her TLS sessions", ann, false)
	ben.VerifyConnection = func(state tls.ConnectionState) error {
		if name := state.PeerCertificates[0].Subject.CommonName; name != "renewed" {
			return errors.New("the certificate of " + name)
		}
		return nil
	}
	expect("ben", ben, true)

	ben.NextProtos = []string{"h2"}
	conn, err := tls.Dial("tcp", strings.TrimPrefix(s.address("console, HTTP API, TLS"), "https://"), ben)
	s.must(err)
	defer conn.Close()
	if conn.ConnectionState().NegotiatedProtocol != "h2" {
		t.Error("the HTTP port does not offer HTTP/2")
	}
}

func TestHangupClosesAnOpenNATSServer(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "")
	s.start()
	stranger, err := connectNATS(s.await(0, natsStarted))
	s.must(err)
	defer stranger.Close()
	// The test reads the first INFO itself, because nats.go replaces it by a later one, in which nats-server always asks.
	plain, err := net.Dial("tcp", stranger.ConnectedAddr())
	s.must(err)
	greeting, err := bufio.NewReader(plain).ReadString('\n')
	if s.must(errors.Join(err, plain.Close())); strings.Contains(greeting, "auth_required") {
		t.Error("the open server asks for a login")
	}
	from := len(s.logged())
	s.write("koanf.yaml", "nats.users: [nat:secret]")
	s.reload("level=INFO")
	url := s.await(from, natsStarted)
	s.until("the end of the stranger's connection", stranger.IsClosed)
	if s.natsAccepts(false, url) || !s.natsAccepts(true, url, nats.UserInfo("nat", "secret")) {
		t.Error("the users are not in force")
	}
}

// The server survives a signal while it reads its configuration, and one from a terminal that ends the log's reader.
func TestHangupAtTheStartAndWithoutALog(t *testing.T) {
	s := newReloadable(t)
	s.must(syscall.Mkfifo(s.path("koanf.yaml"), 0o600))
	s.start("--nats.enabled=false")
	var fifo *os.File
	s.until("the server to read", func() bool {
		fifo, _ = os.OpenFile(s.path("koanf.yaml"), os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return fifo != nil
	})
	s.must(os.Remove(s.path("koanf.yaml")))
	s.write("koanf.yaml", "sasl.users: [bob:secret]")
	s.must(s.cmd.Process.Signal(syscall.SIGHUP))
	s.must(fifo.Close())
	s.await(0, "the configuration was reloaded")
	if !s.proves("sasl", "bob:secret", "sasl") {
		t.Error("the reload had no effect")
	}

	s.await(0, "Ctrl-C")
	s.must(s.output.Close())
	s.write("koanf.yaml", "log.level: loud")
	s.must(s.cmd.Process.Signal(syscall.SIGHUP))
	s.metric("grove_config_last_reload_successful 0") // the server logs that, and then must end with status 0
}

func TestFailedLoginsAtEveryFrontend(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", withPasswords("right")+"frontends: [{name: g, command: grove-guessing}]")
	s.start()
	s.expectPassword("right", true)
	if !s.proves("digest", "carol:invented", "digest") {
		t.Error("a name that the configuration lacks is refused")
	}
	admin, err := s.dial("digest", "admin:right")
	s.must(err)
	defer admin.Close()
	_, err = admin.Create(s.ctx, "/closed", nil, sdk.ModePersistent, []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "auth"}}})
	s.must(err)
	s.expectPassword("open-sesame", false)
	for _, want := range []struct{ frontend, mechanism, count string }{
		{"zookeeper", "digest", "1"}, {"zookeeper", "sasl", "1"}, {"http", "basic", "2"}, {"admin", "basic", "1"},
		{"nats", "password", "1"}, {"g", "digest", "[1-9]"},
	} {
		s.metric(fmt.Sprintf("grove_login_failures_total{frontend=%q,mechanism=%q} %s\n", want.frontend, want.mechanism, want.count))
		s.await(0, `level=WARN msg="login refused".* frontend=`+want.frontend)
	}
	if _, body := s.get(s.address("console, HTTP API")+"/v1/node?path=/closed", "admin:open-sesame"); !strings.Contains(body, `\"admin\" is wrong`) {
		t.Errorf("the refusal does not name the password: %s", body)
	}
	if strings.Contains(s.logged(), "sesame") {
		t.Errorf("the log has a password:\n%s", s.logged())
	}

	// Parallel requests use up the allowance of their user, and of no other one.
	var refused atomic.Bool
	var running sync.WaitGroup
	url := s.address("console, HTTP API") + "/v1/openapi.json"
	for range 30 {
		running.Go(func() {
			for !refused.Load() && s.ctx.Err() == nil {
				request, _ := http.NewRequestWithContext(s.ctx, http.MethodGet, url, nil)
				request.SetBasicAuth("bob", rand.Text())
				if response, err := http.DefaultClient.Do(request); err == nil {
					refused.CompareAndSwap(false, response.StatusCode == http.StatusTooManyRequests)
					response.Body.Close()
				}
			}
		})
	}
	running.Wait()
	if !refused.Load() || !s.proves("digest", "admin:right", "super") {
		t.Errorf("refused: %v\n%s", refused.Load(), s.logged())
	}
}

// The unit's command has the status 0 only if all settings are in force.
func TestReloadCommandTellsTheOutcome(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "")
	s.start("--nats.enabled=false")
	s.await(0, "Ctrl-C")
	for _, step := range []struct{ file, want string }{
		{"log.level: loud", "^grove: the reload has failed.*log.level.*\n$"},
		{"frontends: [{name: w, command: ./absent}]", "^grove: the reload has failed.*absent.*\n$"},
		{"sweep.interval: 2m", "^grove: .*need a restart: sweep.interval\n$"},
		{"sasl.users: [bob:secret]", ""},
	} {
		s.write("koanf.yaml", step.file)
		out, err := s.command("reload", strconv.Itoa(s.cmd.Process.Pid)).CombinedOutput()
		if (err == nil) != (step.want == "") || !regexp.MustCompile(step.want).Match(out) {
			t.Errorf("%s: %v, %s", step.file, err, out)
		}
	}
	if !s.proves("sasl", "bob:secret", "sasl") {
		t.Error("the reload had no effect")
	}
}

// A signal that comes during "grove frontend reload" takes effect after it.
func TestHangupWaitsForAReloadOfTheFrontends(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", withPasswords("first"))
	s.start("--nats.enabled=false")
	s.await(0, "Ctrl-C")
	s.must(os.Mkdir(s.path("w"), 0o700))
	s.write("slow", "#!/bin/sh\n: >w/begun\nwhile [ ! -e w/go-on ]; do sleep 0.05; done\nexec grove-writing\n")
	s.write("koanf.yaml", withPasswords("second")+"frontends: [{name: w, command: /bin/sh, args: ['"+s.path("slow")+"'], config: {path: /w}}]")
	frontends := s.command("--server", s.address("ZooKeeper clients"), "--auth", "admin:first", "--timeout", "2m", "frontend", "reload")
	var out strings.Builder
	frontends.Stdout, frontends.Stderr = &out, &out
	s.must(frontends.Start())
	s.until("the new frontend", func() bool { _, err := os.Stat(s.path("w/begun")); return err == nil })
	s.must(s.cmd.Process.Signal(syscall.SIGHUP))
	s.metric("grove_config_last_reload_successful") // gives a reload that does not wait the time to fail
	s.write("w/go-on", "")
	if err := frontends.Wait(); err != nil {
		t.Errorf("%v: %s", err, &out)
	}
	if line := s.await(0, "the configuration was reloaded|the reload has failed.*"); !s.proves("sasl", "bob:second", "sasl") {
		t.Errorf("the new password is not in force: %s", line)
	}
}
