//go:build slow && linux

package year

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/cmd/internal/checks/program"
	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// hang ends a wait that would never end.
const hang = 3 * time.Minute

// eventually waits until check has no complaint.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	must(t, retry(t.Context(), check))
}

// retry returns nil when check does, or else its last error.
func retry(ctx context.Context, check func() error) error {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(hang); ; <-tick.C {
		err := check()
		if err == nil || ctx.Err() != nil || time.Now().After(end) {
			return err
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// member is a server with all ports, and the clients of an administrator.
type member struct {
	*testcluster.Server
	t     *testing.T
	flags []string

	session *client.Client
	token   string // of the account admin
}

// newMembers returns the members of a cluster that has not started.
func newMembers(t *testing.T, grove string, n int, flags ...string) (all []*member) {
	cluster, err := testcluster.New(testcluster.Options{Program: grove, Dir: t.TempDir(), Servers: n})
	must(t, err)
	temporary, err := os.MkdirTemp("", "year") // shorter than t.TempDir, because it holds sockets
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(temporary) })
	t.Cleanup(cluster.Close)
	if n > 1 {
		flags = append(flags, "--cluster.members="+testcluster.Members(cluster.Servers))
	}
	for _, s := range cluster.Servers {
		s.Env = append(s.Env, "TMPDIR="+temporary) // a start removes what the servers of other tests have left there
		all = append(all, &member{Server: s, t: t, flags: slices.Concat([]string{
			"--data.min_free=80MiB", "--listen.http=" + s.HTTP, "--etcd.listen=" + s.Etcd, "--nats.listen=" + s.NATS,
			"--nats.account_streams", "--sasl.users=super:secret",
		}, flags)})
		t.Cleanup(func() {
			program.ShowLog(t, s.LogFile())
		})
	}
	return all
}

// logIn waits until the member and its frontends serve, and opens a session. The first call adds the account admin.
func (m *member) logIn() {
	ctx := m.t.Context()
	must(m.t, m.AwaitServing(ctx))
	session, err := m.dial(ctx)
	must(m.t, err)
	m.t.Cleanup(func() { _ = session.Close() })
	m.session = session
	if m.token == "" {
		eventually(m.t, func() error { // a new cluster first raises its feature level
			return m.manage(ctx, access.Request{Do: access.AddAccount, Name: "admin", Roles: []string{access.AdminRole}})
		})
		m.token, _, err = m.addToken(ctx, "admin")
		must(m.t, err)
	}
	eventually(m.t, func() error {
		states, err := m.send(ctx, "GET", m.api("frontends"), "")
		if err == nil && strings.Count(states, `"state":"running"`) < 2 {
			return fmt.Errorf("NATS or etcd's port does not start: %s", states)
		}
		return err
	})
}

func (m *member) start() {
	before := m.starts()
	must(m.t, m.Start(m.flags...))
	eventually(m.t, func() error { // requests would add to the allocations of a slow start
		if m.Running() && m.starts() == before {
			return errors.New("the member has not printed its ports")
		}
		return nil
	})
	m.logIn()
}

// starts returns how often the member has printed its ports, which it does when its frontends have started.
func (m *member) starts() int {
	log, _ := os.ReadFile(m.LogFile()) // the first start creates it
	return strings.Count(string(log), "etcd (plugin)")
}

func (m *member) restart() {
	must(m.t, m.session.Close())
	must(m.t, m.Stop())
	m.start()
}

func (m *member) dial(ctx context.Context) (*client.Client, error) {
	login := client.Credential{Scheme: sdk.SchemeAccount, Secret: []byte("super:secret")}
	return client.Dial(ctx, client.Config{Servers: []string{m.ZooKeeper}, Timeout: 40 * time.Second, Auth: []client.Credential{login}})
}

// manage sends requests about accounts, up to the first that fails.
func (m *member) manage(ctx context.Context, requests ...access.Request) error {
	for _, request := range requests {
		_, err := access.Do(ctx, m.session, request)
		if err != nil {
			return fmt.Errorf("%s %s: %w", request.Do, request.Name, err)
		}
	}
	return nil
}

func (m *member) addToken(ctx context.Context, account string) (token, id string, err error) {
	token, hash := access.NewToken()
	return token, access.TokenID(hash), m.manage(ctx, access.Request{Do: access.AddToken, Name: account, TokenHash: hash})
}

// addTeam adds an account with a stream and a durable consumer.
func (m *member) addTeam(ctx context.Context, name string) error {
	err := m.manage(ctx, access.Request{Do: access.AddAccount, Name: name}, access.Request{Do: access.SetStream, Name: name, Paths: []string{"/"}})
	if err != nil {
		return err
	}
	token, _, err := m.addToken(ctx, name)
	if err != nil {
		return err
	}
	return m.withJetStream(ctx, token, func(ctx context.Context, js jetstream.JetStream) error {
		_, err := js.CreateOrUpdateConsumer(ctx, "GROVE", jetstream.ConsumerConfig{Durable: "worker"})
		return err
	})
}

// withJetStream calls do with a new connection until it succeeds. NATS drops requests while it starts or elects a leader.
func (m *member) withJetStream(ctx context.Context, token string, do func(context.Context, jetstream.JetStream) error) error {
	return retry(ctx, func() error {
		conn, err := nats.Connect(m.NATS, nats.Token(token))
		if err != nil {
			return err
		}
		defer conn.Close()
		js, _ := jetstream.New(conn) // fails only for a wrong option
		ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		return do(ctx, js)
	})
}

func (m *member) api(route string) string { return "http://" + m.HTTP + "/v1/" + route }

// open sends an HTTP request as the administrator, and returns the body of a successful answer.
func (m *member) open(ctx context.Context, method, url, body string) (io.ReadCloser, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header, request.Close = http.Header{"Authorization": {"Bearer " + m.token}, "Content-Type": {"application/json"}}, true
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	if answer.StatusCode >= http.StatusBadRequest {
		defer answer.Body.Close()
		text, _ := io.ReadAll(answer.Body) // the status is enough
		return nil, fmt.Errorf("%s %s: %s: %s", method, url, answer.Status, text)
	}
	return answer.Body, nil
}

func (m *member) send(ctx context.Context, method, url, body string) (string, error) {
	answer, err := m.open(ctx, method, url, body)
	if err != nil {
		return "", err
	}
	defer answer.Close()
	text, err := io.ReadAll(answer)
	return string(text), err
}
