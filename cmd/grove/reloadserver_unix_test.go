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
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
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
