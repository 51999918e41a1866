package nats_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	client "github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/natstest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// reachesJetStream reports whether a client can open the stream. It fails the test if the client gets no answer.
func reachesJetStream(t *testing.T, conn *client.Conn) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	_, err := jetStream(t, conn).Stream(ctx, "GROVE")
	if errors.Is(err, context.DeadlineExceeded) {
		t.Fatal(err)
	}
	return err == nil
}

func readOnly(path string) *access.Limit {
	return &access.Limit{Grants: []access.Grant{{Path: path, Perms: access.Perms(sdk.PermRead)}}}
}

// A login reaches the stream and the bucket only if they have nothing that it could not read otherwise.
func TestWhoReachesJetStream(t *testing.T) {
	users, guests := []string{"cat:purr"}, filepath.Join(t.TempDir(), "users.conf")
	text := `authorization {users: [{user: guest, password: x, permissions: {publish: {deny: ">"}}}]}` + "\nno_auth_user: guest\n"
	if err := os.WriteFile(guests, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		settings map[string]any
		everyone bool
	}{
		"open with all data":      {map[string]any{"data": "all"}, true},
		"closed with public data": {map[string]any{"users": users}, true},
		"closed with all data":    {map[string]any{"users": users, "data": "all"}, false},
		"with restricted guests":  {map[string]any{"users_file": guests, "data": "all"}, false},
	} {
		natstest.Subtest(t, name, func(t *testing.T) {
			c.settings["kv"] = "tree"
			o := openTeams(t, c.settings)
			o.do(access.Request{Do: access.ChangeAccount, Name: "ben", Roles: []string{access.AdminRole}})
			token := func(account string, limit *access.Limit) string {
				token, _ := o.addToken(account, limit)
				return token
			}
			if !reachesJetStream(t, o.connect(token("ben", nil))) {
				t.Error("the administrator does not reach JetStream")
			}
			for who, login := range map[string]string{"ann": token("ann", nil), "a token for /": token("ben", readOnly("/"))} {
				if got := reachesJetStream(t, o.connect(login)); got != c.everyone {
					t.Errorf("%s reaches JetStream: %v", who, got)
				}
			}
			limited := o.connect(token("ben", readOnly("/a")))
			all, keys := subscribe(t, limited, ">"), subscribe(t, o.connect(token("ben", nil)), "$KV.tree.b")
			o.write("/b", "not for the token")
			heard(t, keys)
			o.write("/a", "end")
			hears(t, "a token for /a", all, "grove.created.a=end")
			keepsValues(t, limited, "end")
			if _, err := jetStream(t, limited).KeyValue(untilHang(t), "tree"); !errors.Is(err, jetstream.ErrBucketNotFound) {
				t.Errorf("a token for /a opens the bucket: %v", err)
			}
		})
	}
}

// Where only administrators reach JetStream, a connection ends when its account gains or loses that role.
func TestJetStreamFollowsTheRoleAdmin(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"users": []string{"cat:purr"}, "data": "all"})
		token, _ := o.addToken("ann", nil)
		conn, admin := o.connect(token), []string{access.AdminRole}
		for _, change := range []access.Request{{Roles: admin}, {RemoveRoles: admin}} {
			change.Do, change.Name = access.ChangeAccount, "ann"
			o.do(change)
			await(t, "the connection ends", conn.IsClosed)
			conn = o.connect(token)
			if got := reachesJetStream(t, conn); got != (change.Roles != nil) {
				t.Errorf("after %+v, ann reaches JetStream: %v", change, got)
			}
		}
		o.write("/red/plan", "of ann")
		if got := follow(t, conn, `{"after":0,"subject":"grove.*.red.plan"}`).lines(); len(got) != 1 {
			t.Errorf("without JetStream, ann follows %q", got)
		}
	})
}

// An account that reaches JetStream hears no reply to a user of the settings.
func TestAccountsHearNoRepliesToUsers(t *testing.T) {
	natstest.Run(t, func(t *testing.T) {
		o := openTeams(t, map[string]any{"users": []string{"cat:purr"}, "requests": true})
		o.write("/open", "shown")
		all, cat := subscribe(t, o.connect("ann"), ">"), connect(t, o.url, client.UserInfo("cat", "purr"))
		ask(t, cat, "grove-service.get", `{"path":"/open"}`)
		o.write("/end", "")
		for msg := heard(t, all); msg.Subject != "grove.created.end"; msg = heard(t, all) {
			if strings.HasPrefix(msg.Subject, client.InboxPrefix) {
				t.Errorf("ann hears %s: %s", msg.Subject, msg.Data)
			}
		}
	})
}
