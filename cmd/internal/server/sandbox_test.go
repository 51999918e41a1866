package server

import (
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

func TestWhatBelongsToAMemberFromInit(t *testing.T) {
	dir := must(filepath.EvalSymlinks(t.TempDir()))
	at := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{
		"members/n1/koanf.yaml", "members/n1/web.conf", "members/n2/koanf.yaml", "authority/members.key", "users/admin/login",
		"data.key", "get-key.sh", "secret/..data", "secret/tls.key", "nightly/login", "backup/backup.key",
	} {
		if err := os.MkdirAll(filepath.Dir(at(name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(at(name), nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	cfg := config.Default()
	cfg.Keys.Command = []string{"sh", "-c", at("get-key.sh") + " | cat"}
	cfg.TLS.Key, cfg.TLS.ClientCA = at("secret/tls.key"), at("ca.pem")
	s := sandboxes{&cfg, new(atomic.Pointer[config.Config]), &Options{ConfigFile: at("members/n1/koanf.yaml")}, new(listeners)}
	limits := s.limits(config.Frontend{Name: "web"}, &cfg)
	for name, want := range map[string]bool{
		"members/n1/koanf.yaml": true, "members/n2": true, "authority": true, "users": true, "data.key": true, "get-key.sh": true,
		"secret": true, "members/n1": false, "members/n1/web.conf": false, "ca.pem": false, "nightly": true, "backup": true,
	} {
		if got := slices.Contains(limits.Private, at(name)); got != want {
			t.Errorf("%s is private: %v", name, got)
		}
	}
	if !slices.Contains(limits.ReadOnly, at("ca.pem")) {
		t.Errorf("read-only are %q", limits.ReadOnly)
	}
}

func TestOnlyPortsWithoutALoginAreClosed(t *testing.T) {
	cfg := config.Default()
	cfg.Members = []config.Member{{ID: "n2", Addr: "n2:2889"}}
	s := sandboxes{initial: &cfg, ports: new(listeners)}
	expect := func(want ...int) {
		t.Helper()
		if got := s.portsWithoutLogin(); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	expect(2889, 4222)
	cfg.RequireLogin = true
	expect(2889)
	cfg.TLS.PeerCertificate = "member.pem"
	expect()
}

func TestTheSecretsOfTheBackupGuidesArePrivate(t *testing.T) {
	secrets := config.ServiceSecrets()
	for _, name := range []string{"follow.login", "follow.env", "backup.key", "bucket.conf", "nightly", "grove-backup"} {
		if !slices.ContainsFunc(secrets, func(path string) bool { return filepath.Base(path) == name }) {
			t.Errorf("%s is not in %q", name, secrets)
		}
	}
}

func TestThePortsOfOtherFrontendsAreClosed(t *testing.T) {
	cfg := config.Default()
	cfg.Frontends = []config.Frontend{{Name: "web", Listen: ":7000"}, {Name: "redis", Listen: ":7001"}}
	s := sandboxes{&cfg, new(atomic.Pointer[config.Config]), new(Options), new(listeners)}
	expect := func(want ...int) {
		t.Helper()
		got := slices.DeleteFunc(s.limits(cfg.Frontends[0], &cfg).Ports, func(port int) bool { return port/1000 != 7 })
		if slices.Sort(got); !slices.Equal(slices.Compact(got), want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	expect(7001)
	reloaded := cfg
	reloaded.Frontends = append(slices.Clone(cfg.Frontends),
		config.Frontend{Name: "keys", Args: []string{"frontend", "etcd"}, Config: map[string]any{"listen": "127.0.0.1:7002"}})
	s.inForce.Store(&reloaded)
	expect(7001, 7002)
	cfg.RequireLogin = true
	expect()
}
