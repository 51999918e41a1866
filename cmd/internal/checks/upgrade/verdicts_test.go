//go:build upgrade

package upgrade

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

// verdictLogins has the digest login of each writer. Only the first has an account. All writers also log in as the team.
var verdictLogins = map[string]string{"ci": "ci:ci-secret", "joe": "joe:secret", "forger": "joe:guess", "plain": ""}

func identityOfWriter(writer string) sdk.Identity {
	return digest.Identity([]byte(verdictLogins[writer]))
}

var withIdentities = strings.NewReplacer("$CI", "digest:"+identityOfWriter("ci").ID, "$JOE", "digest:"+identityOfWriter("joe").ID)

// storedRule judges the node /team/NAME and its children. The team installs a rule whose name begins with "team:", and an
// administrator the others.
type storedRule struct {
	name, keys string
	old        string   // the data of the node
	values     []string // that a client sets; without them, each writer sets the node and is named in the ACL of a child
}

var storedRules = []storedRule{
	{name: "only-ci", keys: `"cel": "'$CI' in caller"`},
	{name: "never-ci", keys: `"cel": "!('$CI' in caller)"`},
	{name: "only-joe", keys: `"cel": "'$JOE' in caller"`},
	{name: "never-account", keys: `"cel": "!('sasl:ci' in caller)"`},
	{name: "never-name", keys: `"cel": "!caller.exists(c, c.startsWith('digest:joe:'))"`},
	{name: "schema-and-check", keys: `"schema": {"type": "integer"}, "checks": [{"cel": "!('$CI' in caller)"}]`},
	{name: "in-old", keys: `"cel": "!(oldText in caller)"`, old: "$CI"},
	{name: "in-params", keys: `"params": "/team/list", "cel": "!caller.exists(c, c in params)"`},
	{name: "in-tree", keys: `"cel": "!caller.exists(c, c in before.data('/team/list'))"`},
	{name: "module"},
	{name: "owner", keys: `"builtin": "owner"`},
	{name: "team:never-joe", keys: `"cel": "!('$JOE' in caller)"`},
	{name: "team:either", keys: `"cel": "'$CI' in caller || 'sasl:ci' in caller"`},
	{"growth", `"cel": "new.n <= old.n + 2"`, `{"n": 1}`, []string{`{"n": 3}`, `{"n": 4}`, `{"n": 2.5}`, "n: 2", "{}", "{", ""}},
	{"large", `"cel": "new.a == new.b"`, "", []string{`{"a": 1, "b": 1.0}`, `{"a": 1, "b": 2}`, `{"a": 100000000000000000001, "b": 100000000000000000002}`}},
	{"schema", `"schema": {"required": ["n"], "properties": {"n": {"maximum": 9}}}`, "{}", []string{`{"n": 9}`, `{"n": 10}`, "n: 1", "{}", "{", ""}},
	{"defaults", `"defaults": true, "schema": {"required": ["a", "b"], "properties": {"a": {"default": 1}}}`, "", []string{`{"b": 1}`, `{"a": 1}`}},
	{"ratchet", `"ratchet": true, "schema": {"properties": {"n": {"maximum": 9}}}`, `{"n": 10}`, []string{`{"n": 10, "m": 1}`, `{"n": 11}`}},
	{"typed", `"builtin": "typed", "settings": "/team/typed bool"`, "true", []string{"false", "yes", "1", ""}},
	{"size", `"builtin": "size", "settings": "/team/size 3"`, "", []string{"abc", "abcd"}},
	{"monotonic", `"builtin": "monotonic"`, "5", []string{"6", "5", "4", "six"}},
}

func (r storedRule) path() string { return "/team/" + strings.TrimPrefix(r.name, "team:") }

// The release stores rules of every kind, and judges a table of writes. This version gives the same verdicts, before and
// after the confirmation of the upgrade. Its doctor names the space whose rule cannot keep its meaning.
func TestLevel4Verdicts(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newServer(t, "n1", "--nats.enabled=false")
	s.start(release)
	s.awaitReleaseLevel()
	storeRules(s)
	storeBanningModule(s, storedRule{name: "module"})
	want := recordVerdicts(s)
	for _, rule := range storedRules {
		seen := make(map[bool]bool)
		for _, write := range matchWrites(t, want, rule.name+": *") {
			seen[want[write] == "accepted"] = true
		}
		if len(seen) < 2 {
			t.Errorf("the rule %s must accept some writes of the table, and not all", rule.name)
		}
	}

	s.restart(today)
	eventually(t, "doctor names the space before any write", func() bool {
		report, _ := s.try(today, "doctor") // other findings decide its status
		return strings.Contains(report, "a validator of the space team")
	})
	compare := func(when string) {
		got := recordVerdicts(s)
		for _, write := range slices.Sorted(maps.Keys(want)) {
			if got[write] != want[write] {
				t.Errorf("%s the confirmation, %s: %s, want %s", when, write, got[write], want[write])
			}
		}
	}
	compare("before")
	s.command(today, "member", "upgrade")
	compare("after")
}

// storeRules adds the accounts, the space, the nodes and the rules, except the module.
func storeRules(s *server) {
	t, root := s.t, s.dial(super)
	manage(t, root, access.Request{Do: access.AddSpace, Name: "team", Path: "/team"})
	for name, role := range map[string]string{"ada": "admin", "team": "team.owner", "ci": "team.owner"} {
		manage(t, root, access.Request{Do: access.AddAccount, Name: name, Roles: []string{role}})
		s.command(s.version, "user", "password", name, "--password", name+"-secret")
	}
	admin, team := s.dial(account("ada:ada-secret")), s.dial(account("team:team-secret"))
	create := func(k *client.Client, node, data string) {
		must(t, do(t, k, sdk.Op{Kind: sdk.OpCreate, Path: node, Data: []byte(withIdentities.Replace(data)), ACL: sdk.OpenACL()}))
	}
	for _, folder := range []string{"/grove", "/grove/validators"} {
		err := do(t, root, sdk.Op{Kind: sdk.OpCreate, Path: folder, ACL: sdk.OpenACL()})
		if !errors.Is(err, sdk.CodeNodeExists) {
			must(t, err)
		}
	}
	create(team, "/team/list", `["$CI", "$JOE"]`)
	for _, rule := range storedRules {
		create(team, rule.path(), rule.old)
		text := fmt.Sprintf(`{"paths": ["%s", "%[1]s/*"], %s}`, rule.path(), rule.keys)
		switch {
		case rule.keys == "": // see storeBanningModule
		case strings.HasPrefix(rule.name, "team:"):
			create(team, "/grove/validators/"+rule.name, text)
		default:
			create(admin, "/grove/validators/"+rule.name, text)
		}
	}
}

// storeBanningModule builds testdata/ban with the kit of the server's version, and installs it.
func storeBanningModule(s *server, rule storedRule) {
	source, err := filepath.Abs("testdata/ban/main.go")
	must(s.t, err)
	kit := version{source: s.version.source, bin: s.t.TempDir()}
	must(s.t, kit.build([]string{"GOOS=wasip1", "GOARCH=wasm"}, "ban.wasm", "-buildmode=c-shared", source))
	settings := filepath.Join(kit.bin, "settings")
	must(s.t, os.WriteFile(settings, []byte(withIdentities.Replace("$JOE")), 0o600))
	s.command(s.version, "validator", "install", rule.name, "--module", kit.program("ban.wasm"), "--settings", settings,
		"--path", rule.path(), "--path", rule.path()+"/*", "--reads", "none")
}

// recordVerdicts returns the verdict of each write of the table.
func recordVerdicts(s *server) map[string]string {
	verdicts := make(map[string]string)
	for writer, login := range verdictLogins {
		logins := []client.Credential{account("team:team-secret")}
		if login != "" {
			logins = append(logins, client.Credential{Scheme: sdk.SchemeDigest, Secret: []byte(login)})
		}
		k := s.dial(logins...)
		for _, rule := range storedRules {
			for name, op := range rule.writesOf(writer) {
				verdicts[rule.name+": "+name] = verdictOf(s.t, k, op)
			}
		}
	}
	return verdicts
}

// writesOf returns the writes that one writer tries under the rule, by their names.
func (r storedRule) writesOf(writer string) map[string]sdk.Op {
	writes := make(map[string]sdk.Op)
	setTo := func(data string) sdk.Op {
		return sdk.Op{Kind: sdk.OpSetData, Path: r.path(), Data: []byte(data), Version: sdk.AnyVersion}
	}
	if r.values != nil {
		for i := 0; i < len(r.values) && writer == "plain"; i++ {
			writes[fmt.Sprint("value ", i+1)] = setTo(r.values[i])
		}
		return writes
	}
	writes[writer+" sets"] = setTo("1")
	if writer == "ci" || writer == "plain" {
		for _, named := range []string{"ci", "joe", "forger"} {
			acl := []sdk.ACL{{Perms: sdk.PermAll, Identity: identityOfWriter(named)}, {Perms: sdk.PermRead, Identity: sdk.Anyone}}
			writes[writer+" grants "+named] = sdk.Op{Kind: sdk.OpCreate, Path: r.path() + "/child", Data: []byte("1"), ACL: acl}
		}
	}
	return writes
}

// verdictOf returns accepted, refused or failed. A check of a wrong version follows the write, so that it changes nothing.
func verdictOf(t *testing.T, k *client.Client, op sdk.Op) (verdict string) {
	eventually(t, "the server has compiled the rule", func() bool {
		err := errorOf(k.Multi(t.Context(), op, sdk.Op{Kind: sdk.OpCheck, Path: "/team/list", Version: 99}))
		switch text := fmt.Sprint(err); {
		case errors.Is(err, sdk.CodeBadVersion):
			verdict = "accepted"
		case isCompiling(err):
		case strings.Contains(text, "validator failed"):
			verdict = "failed"
		case strings.Contains(text, "refused by"):
			verdict = "refused"
		default:
			t.Fatalf("%v %s gets no verdict: %v", op.Kind, op.Path, err)
		}
		return verdict != ""
	})
	return verdict
}

// matchWrites returns the names of the writes that match a pattern. There must be some.
func matchWrites(t *testing.T, verdicts map[string]string, pattern string) (writes []string) {
	for write := range verdicts {
		matches, err := path.Match(pattern, write)
		must(t, err)
		if matches {
			writes = append(writes, write)
		}
	}
	if len(writes) == 0 {
		t.Errorf("no write matches %q", pattern)
	}
	return writes
}
