package main

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// sharedCluster is a cluster from 'grove init' on virtual time. Ann owns the space shop, and bob the space zebra.
type sharedCluster struct{ t *testing.T }

const sharedAuthority = "grove-cluster/users/admin/ca.pem"

func startSharedCluster(t *testing.T, flags ...string) sharedCluster {
	t.Chdir(t.TempDir())
	c := sharedCluster{t}
	c.must([]string{"init", "--members", "127.0.0.1"})
	serve := []string{"serve", "--config", "grove-cluster/members/n1/koanf.yaml", "--nats.enabled=false", "--data.min_free=80MiB"}
	t.Cleanup(startSimulated(t, append(serve, flags...), new(logBuffer)))
	for user, space := range map[string]string{"ann": "shop", "bob": "zebra"} {
		c.as("admin", "user", "add", user, "--password", user+"-secret")
		c.as("admin", "space", "add", space, "/"+space, "--owner", user)
	}
	return c
}

func (c sharedCluster) must(args []string) string {
	c.t.Helper()
	stdout, stderr, status := runGrove(c.t, args...)
	if status != 0 {
		c.t.Fatalf("%q: status %d: %s%s", args, status, stdout, stderr)
	}
	return stdout
}

// login returns the flags of a user. Only the administrator has more than a password.
func (sharedCluster) login(user string) []string {
	if user == "admin" {
		return []string{"--profile", "grove-cluster/users/admin/profile.yaml"}
	}
	return []string{"--server", "127.0.0.1:2281", "--tls-ca", sharedAuthority, "--user", user + ":" + user + "-secret"}
}

func (c sharedCluster) as(user string, args ...string) string {
	c.t.Helper()
	return c.must(append(c.login(user), args...))
}

// secure returns the TLS settings of a client, with the certificate of a name unless that is "".
func (c sharedCluster) secure(certificate string) *tls.Config {
	c.t.Helper()
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	authority, err := os.ReadFile(sharedAuthority)
	config.RootCAs.AppendCertsFromPEM(authority)
	if file := "grove-cluster/users/" + certificate + "/client.pem"; certificate != "" && err == nil {
		config.Certificates = make([]tls.Certificate, 1)
		config.Certificates[0], err = tls.LoadX509KeyPair(file, file)
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return config
}

// page reads the admin port with a certificate and a login USER:PASSWORD. Either may be "".
func (c sharedCluster) page(certificate, login, path string) (status int, text string) {
	c.t.Helper()
	request, _ := http.NewRequest(http.MethodGet, "https://127.0.0.1:9180"+path, nil) // the URL is valid
	if user, password, given := strings.Cut(login, ":"); given {
		request.SetBasicAuth(user, password)
	}
	request.Close = true
	response, err := network.HTTPClient(networktest.Context(c.t), c.secure(certificate)).Do(request)
	if err != nil {
		c.t.Fatal(err)
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // a part fails the caller's check
	return response.StatusCode, string(body)
}

// In a new cluster the administrator's nodes and rules are private, and each user lists only the way to its own nodes.
func TestUsersSeeOnlyWhatTheyWereGiven(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		for _, line := range []string{
			"user add eve --password eve-secret", "space add web /teams/web --owner ann", "space add db /teams/db --owner bob",
			"put /teams/password hunter2", "create -p /config/password hunter2", "create /notice hello --acl world:anyone:r",
			"history on /config", "put /config/password hunter2",
			"create /notes hunter2", "space add inner /notes/inner --owner ann",
		} {
			c.as("admin", strings.Fields(line)...)
		}
		c.as("admin", "validator", "install", "strong", "--path", "/config/*", "--cel", "newText != 'hunter2'", "--mode", "audit")
		const refused = "refused"
		for _, step := range []struct{ user, line, want string }{
			{"admin", "ls /", "config grove notes notice shop teams zebra zookeeper"},
			{"ann", "ls /", "grove notes notice shop teams zookeeper"},
			{"eve", "ls /", "grove notice zookeeper"},
			{"ann", "ls /teams", "web"},
			{"ann", "get /teams", ""},
			{"ann", "create -p /teams/web/a/b", "/teams/web/a/b"},
			{"ann", "ls /notes", "inner"},
			{"eve", "get /notice", "hello"},
			{"ann", "history on /shop", ""},
			{"ann", "history off /shop", ""},
			{"ann", "get /notes", refused},
			{"ann", "get /teams/password", refused},
			{"ann", "stat /teams/password", refused},
			{"ann", "ls /config", refused},
			{"eve", "ls /teams", refused},
			{"eve", "get /config/password", refused},
			{"eve", "history /config/password", refused},
			{"eve", "get /grove/validators/strong", refused},
			{"eve", "ls /grove/history/on", refused},
		} {
			stdout, stderr, status := runGrove(t, append(c.login(step.user), strings.Fields(step.line)...)...)
			got := strings.Join(strings.Fields(stdout), " ")
			if status != 0 && got == "" && regexp.MustCompile("refused|not authorized").MatchString(stderr) {
				got = refused
			}
			if got != step.want || status != 0 && got != refused {
				t.Errorf("%s, %s: status %d with %q and %q, want %q", step.user, step.line, status, stdout, stderr, step.want)
			}
		}

		_, stderr, status := runGrove(t, append(c.login("admin"), "cp", "-r", "/config", "/shop/config")...)
		if status == 0 || !strings.Contains(stderr, "the owners of the space shop") {
			t.Errorf("a copy of private nodes into a space: status %d with %q", status, stderr)
		}
		c.as("admin", "cp", "-r", "/config", "/shop/config", "--allow-new-readers")
		c.as("ann", "set", "/shop/config/password", "her own")

		c.as("admin", "space", "remove", "zebra")
		if _, _, status := runGrove(t, append(c.login("eve"), "create", "/zebra/mine")...); status == 0 {
			t.Error("eve writes where a removed space was")
		}

		token := strings.TrimSpace(c.as("eve", "token", "create", "eve", "--allow", "/config/password:r"))
		if stdout, _, status := runGrove(t, append(c.login("eve")[:4], "--token", token, "ls", "/config")...); status == 0 {
			t.Errorf("the paths of her own token let eve list %q", stdout)
		}
	})
}

func TestFirstRuleOfAClusterIsOneOfASpace(t *testing.T) {
	for _, user := range []string{"ann", "admin"} {
		t.Run(user, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				c := startSharedCluster(t)
				clitest.WriteFile(t, ".", "rules/short.rule.yaml", "paths: [/shop/*]\ncel: size(newText) < 5\n")
				c.as(user, "validator", "apply", "-f", "rules", "--space", "shop")
				c.as("ann", "validator", "show", "short")
			})
		})
	}
}

func TestOwnerNeedsOnlyAPasswordForRulesAndHistory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		c.as("bob", "validator", "install", "stripes", "--path", "/zebra/*", "--cel", "size(newText) < 2", "--mode", "audit")
		c.as("bob", "create", "/zebra/foal", "long")
		c.as("admin", "validator", "install", "all", "--path", "/*", "--cel", "size(newText) < 2", "--mode", "audit")
		c.as("admin", "create", "/outside", "long")
		clitest.WriteFile(t, ".", "rules/short.rule.yaml", "paths: [/shop/*]\ncel: size(newText) < 5\nmode: audit\n")
		clitest.WriteFile(t, ".", "rules/short.cases.yaml", "cases:\n- {create: /shop/a, data: ok, expect: admit}\n")
		for _, step := range []struct {
			line, want string
			status     int
		}{
			{"history on /shop", "", 0},
			{"validator test -f rules", "1 cases as expected", 0},
			{"validator apply -f rules --dry-run", "1 to add", 0},
			{"validator apply -f rules", "1 added", 0},
			{"create /shop/price 1234567", "", 0},
			{"validator list", "shop:short", 0},
			{"validator show short", "size", 0},
			{"validator status", `shop:short +audit +1 +0 +1 `, 0},
			{"validator status short", "/shop/price", 0},
			{"validator denials", "/shop/price +.*sasl:ann", 0},
			{"validator denials --counts", "shop:short .*sasl:ann.* 1 .*/shop/price", 0},
			{"validator scan short", "/shop/price", 1},
			{"validator replay short", "/shop/price", 1},
			{"validator replay --path /** --cel false", "/shop/price", 1},
			{"validator mode short enforce", "", 0},
			{"validator denials --counts --json", `"path":"/shop/price".*"count":1,`, 0},
			{"set /shop/price 1234568", "refused by shop:short", 1},
			{"validator upgrade short --cel size(newText)<9", "", 0},
			{"set /shop/price 1234568", "", 0},
			{"validator rollback short", "", 0},
			{"validator export copy", "", 0},
			{"validator apply -f copy", "1 unchanged", 0},
			{"validator remove short", "", 0},
			{"validator install named --path /shop/* --builtin immutable --mode off", "", 0},
			{"history list", "/shop", 0},
			{"history /shop/price", "sasl:ann", 0},
			{"diff /shop/price 0 1", `\+1234568`, 0},
			{"diff /shop/price 0 1 --json", `^{"diff":".*\+1234568.*"equal":false,"from":{.*"version":0,.*"to":{"number":1,.*"version":1,`, 0},
			{"ls /shop --stat --json", `"children":\[.*\],"stat":{`, 0},
			{"rollback /shop/price --to 0", "restored", 0},
			{"history off /shop", "", 0},
		} {
			stdout, stderr, status := runGrove(t, append(c.login("ann"), strings.Fields(step.line)...)...)
			said := stdout + stderr
			if status != step.status || !regexp.MustCompile(step.want).MatchString(said) {
				t.Errorf("%s: status %d, want %d and %q:\n%s", step.line, status, step.status, step.want, said)
			}
			if regexp.MustCompile(`stripes|foal|bob|\ball +audit|Z all `).MatchString(said) {
				t.Errorf("%s shows what belongs to others:\n%s", step.line, said)
			}
		}
		_, stderr, _ := runGrove(t, append(c.login("ann"), "--user", "ann:guess", "validator", "status")...)
		if !strings.Contains(stderr, "the login is missing or wrong") {
			t.Errorf("with a wrong password: %s", stderr)
		}
	})
}

func TestAdminPortShowsATeamsNamesToNoOtherTeam(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t, "--auth.monitors=x509:CN=prometheus", "--zookeeper.four_letter_words=*", "--auth.require_login=false")
		ctx := networktest.Context(t)
		for _, name := range []string{"prometheus", "app"} {
			c.must([]string{"init", "add-client", name})
		}
		c.as("bob", "validator", "install", "tail", "--path", "/zebra/*", "--cel", "size(newText) < 2", "--mode", "audit")
		c.as("bob", "create", "/grove/validators/zebra:stripes", `{"paths": ["/zebra/*"], "cel": "true", "mode": "audit"}`)
		c.as("admin", "create", "/outside", "--acl", "world:anyone:cdrwa,digest:bob:RLlA3xWxRP0s0gTW2EWDpV0Gm7Y=:r")
		config := client.Config{Servers: []string{"127.0.0.1:2281"}, TLS: c.secure("")}
		config.Auth = []client.Credential{{Scheme: sdk.SchemeAccount, Secret: []byte("bob:bob-secret")}}
		bob, err := network.DialSession(ctx, config)
		if err != nil {
			t.Fatal(err)
		}
		defer bob.Close()
		for _, path := range []string{"/zebra/foal", "/outside/seen"} {
			if _, err := bob.Do(ctx, sdk.Op{Kind: sdk.OpCreate, Path: path, Data: []byte("long"), ACL: sdk.OpenACL(), Mode: sdk.ModeEphemeral}); err != nil {
				t.Fatal(err)
			}
		}
		for _, path := range []string{"/zebra/foal", "/grove/validators/zebra:tail"} {
			if _, _, _, err := bob.GetW(ctx, path); err != nil {
				t.Fatal(err)
			}
		}

		names := regexp.MustCompile(`.*(zebra|stripes|foal|bob).*`)
		named := []string{"/metrics", "/vitals", "/commands/monitor", "/commands/dump", "/commands/watches", "/commands/watches_by_path"}
		for _, path := range append(slices.Clone(named), "/healthz", "/readyz", "/status", "/validators", "/validators/denials",
			"/validators/denials/cluster", "/validators/denials/counts", "/commands/stats", "/commands/watch_summary") {
			for _, who := range [][2]string{{"app", ""}, {"", "ann:ann-secret"}, {"admin", "ann:ann-secret"}} {
				if status, text := c.page(who[0], who[1], path); status != http.StatusOK || names.MatchString(text) {
					t.Errorf("%s for %q: status %d with %q", path, who, status, names.FindString(text))
				}
			}
			if status, _ := c.page("", "", path); status != http.StatusUnauthorized {
				t.Errorf("%s for a stranger: status %d", path, status)
			}
		}
		for _, login := range []string{"ann:guess", "nobody:guess"} {
			if status, _ := c.page("", login, "/status"); status != http.StatusUnauthorized {
				t.Errorf("%s: status %d", login, status)
			}
		}
		for _, path := range named {
			if _, text := c.page("prometheus", "", path); !strings.Contains(text, "zebra") {
				t.Errorf("%s hides the names from a monitor", path)
			}
		}
		if _, text := c.page("app", "", "/metrics"); strings.Count(text, `grove_space_nodes{space="hidden-`) != 2 ||
			strings.Count(text, `grove_validator_ready{validator="hidden-`) != 2 {
			t.Error("series are missing, so their alerts cannot fire")
		}
		if stdout, _, _ := runGrove(t, append(c.login("admin"), "doctor")...); !strings.Contains(stdout, "the space zebra") {
			t.Errorf("the administrator's doctor does not name the space of the weak rule:\n%s", stdout)
		}

		for word, want := range map[string]string{"dump": "/outside/seen", "wchc": "hidden", "wchp": "hidden", "wchs": "watching 2 paths", "mntr": "zk_"} {
			if text, err := cli.FourLetterWord(ctx, config, config.Servers[0], word); !strings.Contains(text, want) || names.MatchString(text) {
				t.Errorf("%s: %v\n%s", word, err, text)
			}
		}
	})
}

func TestAdministratorsCertificateSeesTheNamesOfSpaces(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		c.must([]string{"init", "add-client", "ops"})
		sees := func(certificate string, want bool) {
			t.Helper()
			_, text := c.page(certificate, "", "/metrics")
			if strings.Contains(text, `grove_space_nodes{space="zebra"}`) != want || strings.Contains(text, `space="hidden-`) == want {
				t.Errorf("the certificate of %s sees the names: %v", certificate, !want)
			}
		}
		sees("admin", true)
		sees("ops", false)
		c.as("admin", "user", "add", "ops", "--password", "ops-secret", "--role", "admin", "--identity", "x509:CN=ops")
		sees("ops", true)
		c.as("ops", "user", "link", "ann", "x509:CN=admin")
		sees("admin", false)
		c.as("ops", "user", "unlink", "ann", "x509:CN=admin")
		sees("admin", true)
		c.as("ops", "user", "revoke", "admin", "admin")
		sees("admin", false)
	})
}
