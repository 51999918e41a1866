//go:build slow && unix

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// mustDial opens a session that ends with the test.
func (s *reloadable) mustDial(scheme, login string) *client.Client {
	s.t.Helper()
	c, err := s.dial(scheme, login)
	s.must(err)
	s.t.Cleanup(func() { c.Close() })
	return c
}

func (s *reloadable) hashed(user, password string, sasl bool) *access.Password {
	hash, err := access.HashPassword(user, password, sasl)
	s.must(err)
	return hash
}

func (s *reloadable) manage(by *client.Client, requests ...access.Request) {
	s.t.Helper()
	for _, request := range requests {
		_, err := access.Do(s.ctx, by, request)
		s.must(err)
	}
}

// run runs a command in the server's folder, and returns its output, its errors, and whether it has succeeded.
func (s *reloadable) run(args ...string) (stdout, stderr string, ok bool) {
	var errs strings.Builder
	cmd := s.command(append(args, "--timeout", hangLimit.String())...)
	cmd.Stderr = &errs
	out, err := cmd.Output()
	return strings.TrimSpace(string(out)), errs.String(), err == nil
}

// expectLogins checks for each "SCHEME LOGIN" whether it proves a name of the scheme sasl.
func (s *reloadable) expectLogins(want bool, logins ...string) {
	s.t.Helper()
	for _, text := range logins {
		if scheme, login, _ := strings.Cut(text, " "); s.proves(scheme, login, "sasl") != want {
			s.t.Errorf("%s works: %v", text, !want)
		}
	}
}

const revokedLine = `its login was revoked.* user=`

func TestAccountsAtTheZooKeeperAndAdminPorts(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "sasl.users: [root:secret, ann:of-file]\nauth.super: [sasl:root]\nzookeeper.require: [sasl]")
	s.start("--nats.enabled=false", "--log.audit", "audit.log")
	root := s.mustDial("sasl", "root:secret")
	s.mustDial("sasl", "ann:of-file")
	token, hash := access.NewToken()
	s.manage(root,
		access.Request{Do: access.AddAccount, Name: "ann", Password: s.hashed("ann", "first", true), Roles: []string{"admin"}},
		access.Request{Do: access.AddAccount, Name: "ben", Password: s.hashed("ben", "slow", false)},
		access.Request{Do: access.AddToken, Name: "ben", TokenHash: hash})
	s.await(0, revokedLine+"ann")

	s.expectLogins(true, "sasl ann:first", "digest ann:first", "account ben:slow", "digest ben:"+token, "account "+token, "account root:secret")
	s.expectLogins(false, "sasl ann:of-file", "sasl ben:slow", "digest ann:of-file", "account ann:of-file", "digest nobody:any")
	s.await(0, `login refused.*the account ."ben." has no password for SASL`)
	for login, want := range map[string]int{
		"ann:first": http.StatusOK, "root:secret": http.StatusOK, "ann:of-file": http.StatusUnauthorized, "ben:" + token: http.StatusUnauthorized,
	} {
		if got, _ := s.get(s.address("admin")+"/top?seconds=0.01", login); got != want {
			t.Errorf("the admin port answers %d to %s", got, login)
		}
	}
	for _, count := range []string{
		`zookeeper",mechanism="password"} 2`, `zookeeper",mechanism="digest"} 0`,
		`admin",mechanism="password"} 1`, `admin",mechanism="basic"} 0`, `http",mechanism="token"} 0`,
	} {
		s.metric(`grove_login_failures_total{frontend="` + count + "\n")
	}

	// Both passwords work during a rotation, and its end closes only the connections of the old one.
	s.mustDial("sasl", "ann:first")
	from := len(s.logged())
	s.manage(root, access.Request{Do: access.ChangeAccount, Name: "ann", Password: s.hashed("ann", "second", true), KeepOld: time.Hour.Milliseconds()})
	s.expectLogins(true, "sasl ann:first", "sasl ann:second")
	ann := s.mustDial("sasl", "ann:second")
	s.manage(root, access.Request{Do: access.ChangeAccount, Name: "ann", DropOld: true})
	s.await(from, revokedLine+"ann")
	s.expectLogins(false, "sasl ann:first")

	_, err := ann.Create(s.ctx, "/old", nil, sdk.ModePersistent, []sdk.ACL{{Perms: sdk.PermAll, Identity: digest.Identity([]byte("ben:earlier"))}})
	s.must(err)
	report, _, _ := s.run("doctor", "--server", s.address("ZooKeeper clients"), "--sasl", "root:secret")
	for _, want := range []string{`accounts hide users of the configuration.*: ann\b`, `ACLs have the hash of a password.*: ben\b`} {
		if !regexp.MustCompile(want).MatchString(report) {
			t.Errorf("the doctor does not say %s:\n%s", want, report)
		}
	}
	audited := s.audited(`"user":"sasl:ann,super","credential":"ann/password-\d+","ip":"127.0.0.1","operation":"create"`)
	if !strings.Contains(audited, `"request":"add-account ann password roles=[admin]"`) || strings.Contains(audited, "argon") {
		t.Errorf("the audit log has:\n%s", audited)
	}
}

// audited waits for a pattern in the audit log, and returns that log.
func (s *reloadable) audited(pattern string) string {
	s.t.Helper()
	var text []byte
	s.until(pattern, func() bool {
		text, _ = os.ReadFile(s.path("audit.log"))
		return regexp.MustCompile(pattern).Match(text)
	})
	return string(text)
}

func TestLinkedCertificateLogsInToItsAccount(t *testing.T) {
	s := newReloadable(t)
	s.certificate("server")
	_, robot := s.certificate("robot")
	s.write("koanf.yaml", "sasl.users: [super:secret]\ntls: {certificate: server.pem, key: server.pem, client_ca: robot.pem, client_auth: need}")
	s.start("--nats.enabled=false", "--listen.zookeeper_tls", "127.0.0.1:0")
	root, link := s.mustDial("sasl", "super:secret"), []sdk.Identity{{Scheme: "x509", ID: "CN=robot"}}
	s.manage(root, access.Request{Do: access.AddAccount, Name: "deploy", Identities: link})
	c, err := client.Dial(s.ctx, client.Config{Servers: []string{s.address("ZooKeeper clients, TLS")}, Timeout: 40 * time.Second, TLS: robot})
	s.must(err)
	defer c.Close()
	isDeploy := func() (is, known bool) {
		result, err := c.Do(s.ctx, sdk.Op{Kind: sdk.OpWhoAmI})
		return slices.Contains(result.Who, sdk.Identity{Scheme: "sasl", ID: "deploy"}), err == nil
	}
	if is, _ := isDeploy(); !is {
		t.Error("the certificate has not logged in")
	}
	s.manage(root, access.Request{Do: access.ChangeAccount, Name: "deploy", RemoveIdentities: link})
	s.until("the client to lose the account", func() bool { is, known := isDeploy(); return known && !is })
}

func TestReloadEndsTheLoginsThatItTakesAway(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "sasl.users: [gone:a, changed:b, demoted:c, stays:d, imported:e]\nauth.super: [sasl:demoted]")
	s.start("--nats.enabled=false")
	s.manage(s.mustDial("sasl", "demoted:c"), access.Request{Do: access.AddAccount, Name: "imported", Password: s.hashed("imported", "e", true)})
	s.mustDial("account", "gone:a")
	s.mustDial("sasl", "changed:b")
	others := []*client.Client{s.mustDial("sasl", "stays:d"), s.mustDial("sasl", "imported:e")}

	s.write("koanf.yaml", "sasl.users: [changed:new, demoted:c, stays:d]")
	s.reload("level=INFO")
	for _, user := range []string{"gone", "changed", "demoted"} {
		s.await(0, revokedLine+user)
	}
	for _, c := range others {
		_, err := c.Do(s.ctx, sdk.Op{Kind: sdk.OpWhoAmI})
		s.must(err)
	}
	if s.await(0, `identities=(\d+)`) != "3" || regexp.MustCompile(revokedLine+"(stays|imported)").MatchString(s.logged()) {
		t.Errorf("the reload has closed other connections:\n%s", s.logged())
	}
}

func TestFirstAdministratorIsAddedOnce(t *testing.T) {
	s := newReloadable(t)
	first := s.hashed("boss", "first", true)
	text, err := json.Marshal(map[string]any{"name": "boss", "hash": first.Hash, "sasl": first.SASL})
	s.must(err)
	s.write("first.json", string(text))
	s.write("koanf.yaml", "auth: {first_admin: first.json, close_root: true}\nsasl.users: [super:secret]")
	s.start("--nats.enabled=false")
	if status, body := s.get(s.address("console, HTTP API")+"/v1/whoami", "boss:first"); !strings.Contains(body, `"admin":true`) {
		t.Errorf("the first request gets %d %s", status, body)
	}
	s.expectLogins(true, "sasl boss:first")
	s.manage(s.mustDial("sasl", "super:secret"), access.Request{Do: access.RemoveAccount, Name: "boss"})
	s.expectLogins(false, "account boss:first", "sasl boss:first", "digest boss:first")
	if status, body := s.get(s.address("console, HTTP API")+"/v1/whoami", "boss:first"); strings.Contains(body, "sasl:boss") {
		t.Errorf("the account has come back: %d %s", status, body)
	}
}

func TestRecoverAndRestore(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "data.dir: data")
	s.start("--nats.enabled=false", "--log.audit", "audit.log")
	server := s.address("ZooKeeper clients")
	if _, errs, ok := s.run("user", "add", "ann", "--server", server); ok || !strings.Contains(errs, "grove user recover") {
		t.Errorf("a stranger is told: %s", errs)
	}
	recovered := func(flag, value string) string {
		t.Helper()
		password, errs, ok := s.run("user", "recover", "ann", flag, value)
		if !ok {
			t.Fatal(errs)
		}
		return "ann:" + password
	}
	lost := recovered("--data.dir", "data")
	s.mustDial("account", lost)
	login := recovered("--config", "koanf.yaml")
	s.await(0, revokedLine+"ann")
	s.expectLogins(false, "account "+lost)
	s.audited(`"user":"server:recover,super".*"request":"change-account ann password roles=.admin.","result":"success"`)
	for args, want := range map[string]string{"a:b --data.dir data": "control character", "ann --data.dir .": "not the data folder"} {
		if out, errs, ok := s.run(strings.Fields("user recover " + args)...); ok || out != "" || !strings.Contains(errs, want) {
			t.Errorf("%s: printed %q and %q", args, out, errs)
		}
	}

	token, hash := access.NewToken()
	s.manage(s.mustDial("account", login),
		access.Request{Do: access.AddSpace, Name: "shop", Path: "/shop"},
		access.Request{Do: access.AddRole, Name: "shop.reader", Grants: []access.Grant{{Path: "/shop", Perms: access.Perms(sdk.PermRead)}}},
		access.Request{Do: access.AddAccount, Name: "ben", Roles: []string{"shop.reader"}, Password: s.hashed("ben", "kept", true)},
		access.Request{Do: access.AddToken, Name: "ben", TokenHash: hash})
	for _, command := range []string{
		fmt.Sprintf("backup save saved --server %s --user %s", server, login), "backup restore saved --data restored",
	} {
		if _, errs, ok := s.run(strings.Fields(command)...); !ok {
			t.Fatalf("%s: %s", command, errs)
		}
	}
	if out, errs, _ := s.run("backup", "verify", "saved"); !strings.Contains(out, "2 accounts, 2 roles, 1 tokens, 1 spaces") {
		t.Errorf("the backup has: %s%s", out, errs)
	}
	later := recovered("--data.dir", "restored") // no server runs there yet

	restored := &reloadable{t: t, ctx: s.ctx, dir: s.dir}
	restored.start("--nats.enabled=false", "--data.dir", "restored")
	restored.await(0, "has given an account a new password")
	restored.expectLogins(true, "account "+later, "sasl ben:kept")
	for login, want := range map[string][2]int{"": {403, 403}, "ben:" + token: {200, 403}, later: {200, 200}} {
		for i, page := range []string{"/v1/node?path=/shop", "/v1/users?name=ann"} {
			if got, body := restored.get(restored.address("console, HTTP API")+page, login); (got == http.StatusOK) != (want[i] == http.StatusOK) {
				t.Errorf("%s for %q: %d %s", page, login, got, body)
			}
		}
	}
}
