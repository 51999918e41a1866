package nats_test

import (
	"bufio"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"
	"golang.org/x/crypto/bcrypt"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func usersFile(t *testing.T, content string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "users.conf")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// Without a login nobody reads anything, and a user does what the permissions allow.
func TestUsersOfTheEmbeddedServer(t *testing.T) {
	natstest.Run(t, func(t *testing.T) { testUsers(t, "") })
}

func testUsers(t *testing.T, relay string) {
	node := openNode(t, feed.Limits{})
	a, url := embeddedAdapter(t, node, map[string]any{
		"relay":     relay,
		"store_dir": t.TempDir(), "users": []string{"ann:secret"},
		"users_file": usersFile(t, "\ufeffauthorization {\r\n  users: [\r\n    {user: ben, password: \"b\", permissions: {\r\n"+
			"      publish: {allow: [\"_INBOX.>\", \"grove.>\"]}, subscribe: {allow: \"grove.*.app.>\"}}}\r\n  ]\r\n}\r\n"),
	})
	defer a.stop()
	w := openWriter(t, node)
	w.create("/app", "")
	for name, login := range map[string]client.Option{
		"nobody": client.Name(""), "a wrong password": client.UserInfo("ann", "guess"), "a stranger": client.UserInfo("eve", "secret"),
	} {
		if conn, err := natstest.Connect(url, login, client.Timeout(patience)); !errors.Is(err, client.ErrAuthorization) {
			t.Errorf("%s: %v", name, err)
			if err == nil {
				conn.Close()
			}
		}
	}
	consumes(t, connect(t, url, client.UserInfo("ann", "secret")), 1)

	said := make(chan error, 10)
	ben := connect(t, url, client.UserInfo("ben", "b"), client.ErrorHandler(func(_ *client.Conn, _ *client.Subscription, err error) { said <- err }))
	defer ben.Close()
	sub, err := ben.SubscribeSync("grove.*.app.>")
	if err != nil {
		t.Fatal(err)
	}
	if err := ben.FlushTimeout(patience); err != nil {
		t.Fatal(err)
	}
	w.create("/app/a", "x")
	if msg := heard(t, sub); msg.Subject != "grove.created.app.a" {
		t.Errorf("heard %s", msg.Subject)
	}
	if _, err := ben.SubscribeSync("grove.>"); err != nil {
		t.Fatal(err)
	}
	for _, subject := range []string{"grove.created.app.forged", "$JS.API.STREAM.INFO.GROVE"} {
		if err := ben.Publish(subject, nil); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		select {
		case err := <-said:
			if !errors.Is(err, client.ErrPermissionViolation) {
				t.Error(err)
			}
		case <-time.After(patience):
			t.Fatal("something that is not permitted was not refused")
		}
	}
}

// The server has TLS, and with authorities it lets in only clients with a certificate.
func TestTLSOfTheEmbeddedServer(t *testing.T) {
	cert, key, _ := selfSigned(t)
	for _, test := range []struct {
		about    string
		settings map[string]any
		with     []client.Option
		without  []client.Option
	}{
		{"its certificate", map[string]any{"tls_cert": cert, "tls_key": key},
			[]client.Option{client.RootCAs(cert)}, nil},
		{"certificates of both", map[string]any{"tls_cert": cert, "tls_key": key, "tls_ca": cert},
			[]client.Option{client.RootCAs(cert), client.ClientCert(cert, key)}, []client.Option{client.RootCAs(cert)}},
	} {
		natstest.Subtest(t, test.about, func(t *testing.T) {
			node := openNode(t, feed.Limits{})
			test.settings["store_dir"] = t.TempDir()
			a, url := embeddedAdapter(t, node, test.settings)
			defer a.stop()
			openWriter(t, node).create("/app", "")
			consumes(t, connect(t, url, test.with...), 1)
			if conn, err := natstest.Connect(url, test.without...); err == nil {
				t.Errorf("let in without %s", test.about)
				conn.Close()
			}
		})
	}
}

func TestUsersThatCannotBeRead(t *testing.T) {
	for want, settings := range map[string]map[string]any{
		"is not NAME:PASSWORD":               {"users": []string{"secret"}},
		"two users \"ann\"":                  {"users": []string{"ann:a"}, "users_file": usersFile(t, "authorization {user: ann, password: b}")},
		"has no users":                       {"users_file": usersFile(t, "# nobody\nno_auth_user: \"\"")},
		"it sets Port":                       {"users_file": usersFile(t, "port: 4333\nauthorization {user: ann, password: b}")},
		"it sets Authorization":              {"users_file": usersFile(t, "authorization {token: t}")},
		"there is no user \"eve\"":           {"users_file": usersFile(t, "no_auth_user: eve\nauthorization {users: [{user: ann, password: b}]}")},
		"users.conf: ":                       {"users_file": usersFile(t, "authorization {users: [")},
		"no such file":                       {"users_file": filepath.Join(t.TempDir(), "none")},
		"cannot be set together with":        {"users": []string{"ann:a"}, "url": "nats://h:1"},
		"must be set together with tls_cert": {"tls_ca": usersFile(t, "")},
	} {
		if settings["url"] == nil {
			settings["store_dir"] = t.TempDir()
		}
		raw, err := json.Marshal(settings)
		if err != nil {
			t.Fatal(err)
		}
		if err := nats.New().Configure(raw); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", raw, err, want)
		} else if strings.Contains(err.Error(), "secret") || strings.Contains(err.Error(), "\n") {
			t.Errorf("%v", err)
		}
	}
}

// The adapter checks logins itself, so each kind of user of nats-server must work, and nothing else.
func TestKindsOfUsers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		newKey := func() (string, nkeys.KeyPair) {
			pair, err := nkeys.CreateUser()
			if err != nil {
				t.Fatal(err)
			}
			public, _ := pair.PublicKey()
			return public, pair
		}
		known, knownPair := newKey()
		unknown, unknownPair := newKey()
		hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
		if err != nil {
			t.Fatal(err)
		}
		a, url := embeddedAdapter(t, openNode(t, feed.Limits{}), map[string]any{"store_dir": t.TempDir(), "users_file": usersFile(t, `
		authorization {users: [
			{nkey: `+known+`}, {user: hashed, password: "`+string(hash)+`"}, {user: guest, password: g},
			{user: web, password: w, allowed_connection_types: [WEBSOCKET]}, {user: service, password: s, permissions: {allow_responses: true}}
		]}
		no_auth_user: guest`)})
		defer a.stop()
		for name, test := range map[string]struct {
			login client.Option
			works bool
		}{
			"a key":                      {client.Nkey(known, knownPair.Sign), true},
			"a signature of another key": {client.Nkey(known, unknownPair.Sign), false},
			"an unknown key":             {client.Nkey(unknown, unknownPair.Sign), false},
			"a hashed password":          {client.UserInfo("hashed", "secret"), true},
			"the hash as the password":   {client.UserInfo("hashed", string(hash)), false},
			"a key as the name":          {client.UserInfo(known, ""), false},
			"no login":                   {client.Name(""), true},
			"the guest without password": {client.UserInfo("guest", ""), true},
			"the guest, wrong password":  {client.UserInfo("guest", "x"), false},
			"the user of nats-server":    {client.UserInfo("placeholder", "$2a$10$"), false},
			"a token":                    {client.Token("g"), false},
			"another kind of connection": {client.UserInfo("web", "w"), false},
		} {
			conn, err := natstest.Connect(url, test.login, client.Timeout(time.Minute))
			conn.Close()
			if test.works && err != nil || !test.works && !errors.Is(err, client.ErrAuthorization) {
				t.Errorf("%s: %v", name, err)
			}
		}

		// A user with allow_responses may publish only answers.
		service := connect(t, url, client.UserInfo("service", "s"), client.ErrorHandler(func(*client.Conn, *client.Subscription, error) {}))
		defer service.Close()
		guest := connect(t, url)
		defer guest.Close()
		if _, err := service.Subscribe("ask", func(m *client.Msg) { _ = m.Respond(nil) }); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(service.Publish("other", nil), service.FlushTimeout(time.Minute)); err != nil {
			t.Fatal(err)
		}
		if err := service.LastError(); !errors.Is(err, client.ErrPermissionViolation) {
			t.Errorf("a message that is no answer: %v", err)
		}
		if _, err := guest.Request("ask", nil, time.Minute); err != nil {
			t.Errorf("an answer: %v", err)
		}
	})
}

// A client of no_auth_user may omit CONNECT, as a script with netcat does, or send it late. It gets that user's permissions.
func TestClientsWithoutALibrary(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		const users, quiet = "authorization {users: [{user: guest, password: g, permissions: {publish: open}}]}\n", `CONNECT {"verbose":false}` + "\r\n"
		for file, dialogues := range map[string]map[string]string{
			users + "no_auth_user: guest": {
				"PING\r\n":             "PONG",
				"PUB closed 0\r\n\r\n": "-ERR 'Permissions Violation",
				"PUB open 0\r\n\r\n" + quiet + "PING\r\n": "PONG",
				quiet + quiet + "PING\r\n":                "PONG",
			},
			users: {"PING\r\n": "-ERR 'Authorization Violation"},
		} {
			a, url := embeddedAdapter(t, openNode(t, feed.Limits{}), map[string]any{"store_dir": t.TempDir(), "users_file": usersFile(t, file)})
			for sent, want := range dialogues {
				if got := firstAnswer(t, strings.TrimPrefix(url, "nats://"), sent); !strings.HasPrefix(got, want) {
					t.Errorf("%q: got %q, want %q", sent, got, want)
				}
			}
			a.stop()
		}
	})
}

// firstAnswer sends a text to a NATS server, and returns the first PONG or error.
func firstAnswer(t *testing.T, address, text string) string {
	t.Helper()
	conn := simtest.Dial(t, address)
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	_, _ = conn.Write([]byte(text)) // the read fails too
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		if line := lines.Text(); line == "PONG" || strings.HasPrefix(line, "-ERR") {
			return line
		}
	}
	return ""
}

// passwordCheck accepts the user grove with the password secret once it is switched on. A reload of the options would do the
// same, but in nats-server it has a data race with a client that connects.
type passwordCheck struct{ atomic.Bool }

func (p *passwordCheck) Check(c server.ClientAuthentication) bool {
	return p.Load() && c.GetOpts().Username == "grove" && c.GetOpts().Password == "secret"
}

// A password that is wrong is told, and tried again until somebody has put it right.
func TestWrongPassword(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		node := openNode(t, feed.Limits{})
		accepts := new(passwordCheck)
		ns := startServer(t, func(o *server.Options) { o.CustomClientAuthentication = accepts })
		a := start(t, node, grants, map[string]any{"url": strings.Replace(ns.ClientURL(), "//", "//grove:secret@", 1)})
		defer a.stop()
		await(t, "it is told why", func() bool {
			_, err := a.Ready()
			return err != nil && strings.Contains(err.Error(), "Authorization Violation")
		})
		await(t, "it has tried often", func() bool { return tried(t, ns) > 5 })
		accepts.Store(true)
		await(t, "it publishes", a.publishes)
	})
}

// tried is how many connections the server has seen.
func tried(t *testing.T, ns *server.Server) uint64 {
	t.Helper()
	v, err := ns.Varz(nil)
	if err != nil {
		t.Fatal(err)
	}
	return v.TotalConnections
}

func TestFinalWildcardReachesNoDeeperNode(t *testing.T) {
	for allow, want := range map[string][]string{
		`"grove.*.app.*"`:                        {"a", "end"},
		`"grove.*.app.* workers"`:                {"a", "end"},
		`["grove.*.app.*", "grove.*.app.*.*"]`:   {"a", "a.b", "end"},
		`["grove.*.app.*", "grove.*.app.*.>"]`:   {"a", "a.b", "a.b.c", "end"},
		`["grove.*.app.*", "grove.*.other.*.>"]`: {"a", "end"},
	} {
		natstest.Subtest(t, allow, func(t *testing.T) {
			node := openNode(t, feed.Limits{})
			a, url := embeddedAdapter(t, node, map[string]any{"store_dir": t.TempDir(), "users_file": usersFile(t,
				"authorization {default_permissions: {subscribe: {allow: "+allow+"}}, users: [{user: ben, password: b}]}")})
			defer a.stop()
			ben := connect(t, url, client.UserInfo("ben", "b"))
			sub, err := ben.QueueSubscribeSync("grove.*.app.>", "workers")
			if err := errors.Join(err, ben.FlushTimeout(patience)); err != nil {
				t.Fatal(err)
			}
			w := openWriter(t, node)
			for _, path := range []string{"/app", "/app/a", "/app/a/b", "/app/a/b/c", "/app/end"} {
				w.create(path, "")
			}
			for _, name := range want {
				if msg := heard(t, sub); msg.Subject != "grove.created.app."+name {
					t.Fatalf("heard %s, want %s", msg.Subject, name)
				}
			}
		})
	}
}
