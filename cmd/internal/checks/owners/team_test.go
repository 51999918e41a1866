//go:build slow && linux

package owners

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/nats-io/nats.go"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// password logs every user in at ZooKeeper's port. The other ports get tokens.
const password = "secret"

// team is an account that owns a space of the same name, with its clients. They end with the test.
type team struct {
	*member
	name, token string

	session *client.Client
	web     *http.Client
	etcd    []*grpc.ClientConn
	nats    func() (*nats.Conn, error) // connects at the first call

	tokens []string  // further ones, which a story has prepared
	leases [2]string // likewise
}

// addTeam adds a team whose space has no quota. The space lies below etcd's root, so every port reaches it.
func (m *member) addTeam(name string) *team {
	ctx := m.t.Context()
	must(m.t, m.admin.manage(ctx, access.Request{Do: access.AddSpace, Name: name, Path: "/etcd/" + name}))
	added := m.admin.addAccount(name, access.OwnerRole(name))
	_, err := added.session.Create(ctx, added.path("alive"), nil, sdk.ModeEphemeral, sdk.OpenACL())
	must(m.t, err)
	return added
}

func (c *team) addAccount(name, role string) *team {
	hash, err := access.HashPassword(name, password, false)
	must(c.t, err)
	must(c.t, c.manage(c.t.Context(), access.Request{Do: access.AddAccount, Name: name, Roles: []string{role}, Password: hash}))
	return c.logIn(name, c.tokenFor(name))
}

func (m *member) logIn(name, token string) *team {
	c := &team{member: m, name: name, token: token, web: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 16}}}
	var err error
	c.session, err = c.dial(m.t.Context())
	must(m.t, err)
	for range 8 {
		conn, err := grpc.NewClient(m.Etcd, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy(),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(memoryLimit)))
		must(m.t, err)
		m.closeAtEnd(conn)
		c.etcd = append(c.etcd, conn)
	}
	c.nats = sync.OnceValues(func() (*nats.Conn, error) { return c.connectToNATS(token) })
	return c
}

func (m *member) closeAtEnd(c io.Closer) { context.AfterFunc(m.t.Context(), func() { _ = c.Close() }) }

func (c *team) path(name string) string { return "/etcd" + string(c.key(name)) }
func (c *team) key(name string) []byte  { return []byte("/" + c.name + "/" + name) }

// work is one round of a running service. It reports false if it has failed the test.
func (c *team) work() bool {
	ctx, cancel := context.WithTimeout(c.t.Context(), hang)
	defer cancel()
	_, set := c.session.Set(ctx, c.path("alive"), []byte("yes"), sdk.AnyVersion)
	_, created := c.session.Create(ctx, c.path("job"), make([]byte, 1000), sdk.ModePersistent, sdk.OpenACL())
	_, read := c.send(ctx, "GET", c.api("data?path="+c.path("job")), "")
	err := errors.Join(set, created, read, c.session.Delete(ctx, c.path("job"), sdk.AnyVersion))
	if err != nil {
		c.t.Errorf("the %s team cannot work: %v", c.name, err)
	}
	return err == nil
}

// dial opens a session. It gives up after two refusals, where the client would go on trying.
func (c *team) dial(ctx context.Context) (*client.Client, error) {
	ctx, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var attempts atomic.Int32
	connect := func(ctx context.Context, network, address string) (net.Conn, error) {
		if attempts.Add(1) > 2 {
			giveUp()
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	login := client.Credential{Scheme: sdk.SchemeAccount, Secret: []byte(c.name + ":" + password)}
	session, err := client.Dial(ctx, client.Config{Servers: []string{c.ZooKeeper}, Timeout: hang, Dial: connect, Auth: []client.Credential{login}})
	if err == nil {
		c.closeAtEnd(session)
	}
	return session, err
}

func (c *team) connectToNATS(token string) (*nats.Conn, error) {
	conn, err := nats.Connect(c.NATS, nats.Token(token), nats.Timeout(hang))
	if err == nil {
		context.AfterFunc(c.t.Context(), conn.Close)
	}
	return conn, err
}

// forEtcd returns a context whose calls log in at etcd's port.
func (c *team) forEtcd(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, "token", c.token)
}

func (c *team) manage(ctx context.Context, request access.Request) error {
	_, err := access.Do(ctx, c.session, request)
	return err
}

// tokenFor returns a new token of an account.
func (c *team) tokenFor(account string) string {
	token, hash := access.NewToken()
	request := access.Request{Do: access.AddToken, Name: account, TokenHash: hash}
	must(c.t, c.manage(c.t.Context(), request))
	return token
}

// withToken returns the team with one of its further tokens, for HTTP and etcd.
func (c *team) withToken(i int) *team {
	other := *c
	other.token = c.tokens[i%len(c.tokens)]
	return &other
}

// run runs a command of grove, and returns its output.
func (c *team) run(args ...string) string {
	cmd := exec.Command(c.Program, append(args, "--server", c.ZooKeeper, "--admin", c.Admin, "--token", c.token, "--timeout", hang.String())...)
	cmd.Env = []string{"XDG_CONFIG_HOME=" + c.t.TempDir()}
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("grove %v: %v: %s", args, err, out)
	}
	return string(out)
}

// open sends an HTTP request, and returns the body of a successful answer.
func (c *team) open(ctx context.Context, method, url, body string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"Authorization": {"Bearer " + c.token}, "Content-Type": {"application/json"}}
	answer, err := c.web.Do(request)
	if err != nil {
		return nil, errors.Unwrap(err) // the URL may name the team, which only a refusal must do
	}
	if answer.StatusCode >= http.StatusBadRequest {
		defer answer.Body.Close()
		text, _ := io.ReadAll(answer.Body) // the status is enough
		return nil, fmt.Errorf("%s: %s", answer.Status, strings.ReplaceAll(string(text), c.path(""), ""))
	}
	return answer.Body, nil
}

func (c *team) send(ctx context.Context, method, url, body string) (string, error) {
	answer, err := c.open(ctx, method, url, body)
	if err != nil {
		return "", err
	}
	defer answer.Close()
	text, err := io.ReadAll(answer)
	return string(text), err
}

func (c *team) page(url string) string {
	c.t.Helper()
	text, err := c.send(c.t.Context(), "GET", url, "")
	must(c.t, err)
	return text
}

func (c *team) put(ctx context.Context, name string, size int) error {
	_, err := c.send(ctx, "PUT", c.api("data?create=true&path="+c.path(name)), strings.Repeat("7", size))
	return err
}

// lasting returns the context of a stream. It ends with ctx until the caller calls opened, and after that with the test.
func (c *team) lasting(ctx context.Context) (_ context.Context, opened func() bool) {
	stream, cancel := context.WithCancel(c.t.Context())
	return stream, context.AfterFunc(ctx, cancel)
}
