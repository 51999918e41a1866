package clusterdir

import (
	"crypto/x509"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"golang.org/x/crypto/bcrypt"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

var start = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func create(t *testing.T, members ...string) Options {
	t.Helper()
	opts := Options{Dir: filepath.Join(t.TempDir(), "cluster"), Now: start, Until: start.AddDate(1, 0, 0)}
	if _, err := Create(opts, members); err != nil {
		t.Fatal(err)
	}
	return opts
}

func change(t *testing.T, opts Options, edit func(*Folder) error) {
	t.Helper()
	if _, err := Change(opts, edit); err != nil {
		t.Fatal(err)
	}
}

// contents returns the text of each file in a folder, by its name with slashes.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		all[name] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// verifies reports whether the authority in one file accepts the certificate in another.
func verifies(t *testing.T, authorities, file string, check x509.VerifyOptions) bool {
	t.Helper()
	pair, err := pemfile.KeyPair(file, file)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(pair.Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	if check.Roots, err = pemfile.Authorities(authorities); err != nil {
		t.Fatal(err)
	}
	_, err = leaf.Verify(check)
	return err == nil
}

func asClient(now time.Time) x509.VerifyOptions {
	return x509.VerifyOptions{CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
}

func TestMembersGetAddressesAndCertificates(t *testing.T) {
	opts := create(t, "A.example.com.", " localhost", "127.0.0.1", "n2=[::1]:7000", "2001:DB8::1", "[2001:db8::1]")
	change(t, opts, func(f *Folder) error { _, err := f.AddMember("late.example.com", Joining{}); return err })
	for id, want := range map[string]struct{ host, listen, peer string }{
		"n1": {"a.example.com", "0.0.0.0:2281", "a.example.com:2888"},
		"n3": {"localhost", "localhost:2281", "localhost:2888"},
		"n4": {"127.0.0.1", "127.0.0.1:2282", "127.0.0.1:2889"},
		"n2": {"::1", "[::1]:7000", "[::1]:7001"},
		"n5": {"2001:db8::1", "[2001:db8::1]:2281", "[2001:db8::1]:2888"},
		"n6": {"2001:db8::1", "[2001:db8::1]:2282", "[2001:db8::1]:2889"},
		"n7": {"late.example.com", "0.0.0.0:2281", "late.example.com:2888"},
	} {
		moved := filepath.Join(t.TempDir(), "moved")
		if err := os.Rename(filepath.Join(opts.Dir, "members", id), moved); err != nil {
			t.Fatal(err)
		}
		cfg, err := config.Load(config.Sources{File: filepath.Join(moved, "koanf.yaml")})
		if err != nil {
			t.Fatal(err)
		}
		peers := map[string]string{}
		for _, m := range cfg.Members {
			peers[m.ID] = m.Addr
		}
		if cfg.Listen.ZooKeeperTLS != want.listen || peers[id] != want.peer || cfg.DataDir != filepath.Join(moved, "data") ||
			(len(cfg.Cluster.Join) == 6) != (id == "n7") || cfg.NATS.Replicated != "true" || cfg.NATS.AccountStreams != "auto" {
			t.Errorf("%s: %+v, members %v, join %v, data in %s", id, cfg.Listen, peers, cfg.Cluster.Join, cfg.DataDir)
		}
		if !verifies(t, cfg.TLS.PeerCA, cfg.TLS.PeerCertificate, x509.VerifyOptions{CurrentTime: start, DNSName: want.host}) ||
			!verifies(t, cfg.TLS.PeerCA, cfg.TLS.PeerCertificate, asClient(start)) {
			t.Errorf("%s: its certificate is not good for %s", id, want.host)
		}
		client := filepath.Join(opts.Dir, "users/admin/client.pem")
		if !verifies(t, cfg.TLS.ClientCA, client, asClient(start)) || verifies(t, cfg.TLS.PeerCA, client, asClient(start)) {
			t.Errorf("%s must accept a client's certificate only at its client ports", id)
		}
	}
}

func TestBadMembersWriteNothing(t *testing.T) {
	for members, want := range map[string]string{
		"a,,b": "a member is", "0.0.0.0": "cannot connect", "fe80::1%eth0": "cannot connect", "a b": "a member is", `a"`: "a member is",
		"10.0.0.256": "a member is", "a:0": "first of five ports", "a:65532": "first of five ports", "a:x": "a member is",
		"../x=a": "is not a name", "x=a,X=b": "already a member", "localhost:7000,127.0.0.1:7004": "both listen on 127.0.0.1:7004",
	} {
		dir := filepath.Join(t.TempDir(), "cluster")
		_, err := Create(Options{Dir: dir, Now: start, Until: start.AddDate(1, 0, 0)}, strings.Split(members, ","))
		if _, statErr := os.Stat(dir); err == nil || !strings.Contains(err.Error(), want) || statErr == nil {
			t.Errorf("%s: %v, and of the folder: %v; want %q and no folder", members, err, statErr, want)
		}
	}
}

func TestSecretsStayPrivate(t *testing.T) {
	opts := create(t, "a", "b")
	all := contents(t, opts.Dir)
	_, password, _ := strings.Cut(strings.TrimSpace(all["users/admin/login"]), ":")
	for name, text := range all {
		for _, authority := range []string{memberAuthorityFile, clientAuthorityFile} {
			if _, key, _ := strings.Cut(all[authority], "BEGIN PRIVATE KEY"); strings.Contains(text, key) != (name == authority) {
				t.Errorf("%s and the key of %s", name, authority)
			}
		}
		if strings.Contains(text, password) != (name == "users/admin/login") {
			t.Errorf("%s and the password of admin", name)
		}
		secret := strings.Contains(text, "PRIVATE KEY") || strings.Contains(text, "argon2") || strings.Contains(text, "password:") ||
			strings.HasSuffix(name, "login")
		info, err := os.Stat(filepath.Join(opts.Dir, name))
		if err != nil || secret && info.Mode() != 0o600 && runtime.GOOS != "windows" {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
	if other := contents(t, create(t, "a").Dir); other["users/admin/login"] == all["users/admin/login"] {
		t.Error("two clusters have the same password")
	}
}

func TestRefusalsChangeNothing(t *testing.T) {
	opts := create(t, "a", "b")
	change(t, opts, func(f *Folder) error { return f.RemoveMember("n2") })
	before := contents(t, opts.Dir)
	for want, edit := range map[string]func(*Folder) error{
		"already has the user admin": func(f *Folder) error { return f.AddUser("admin", Login{}) },
		"has no user bob":            func(f *Folder) error { return f.AddUser("bob", Login{Replace: true}) },
		"would be a superuser":       func(f *Folder) error { return f.AddUser("super", Login{}) },
		"only in case":               func(f *Folder) error { return f.AddUser("Admin", Login{}) },
		"is not a name":              func(f *Folder) error { return f.AddClient("../authority") },
		"client.pem exists":          func(f *Folder) error { return f.AddClient("admin") },
		"is the superuser":           func(f *Folder) error { _, err := f.RemoveUser("admin"); return err },
		"there is no user":           func(f *Folder) error { _, err := f.RemoveUser("bob"); return err },
		"stays as it is":             func(f *Folder) error { _, err := f.AddMember("n2=c", Joining{}); return err },
		"the last member":            func(f *Folder) error { return f.RemoveMember("n1") },
		"another command":            func(*Folder) error { _, err := Change(opts, (*Folder).Renew); return err },
		"is not empty":               func(*Folder) error { _, err := Create(opts, []string{"c"}); return err },
	} {
		if _, err := Change(opts, edit); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if !maps.Equal(contents(t, opts.Dir), before) {
			t.Fatalf("%q has changed files", want)
		}
	}
}

// The operator's lines survive, also with a byte-order mark and Windows line ends.
func TestEditedUsersSurvive(t *testing.T) {
	opts := createAsRelease3(t)
	for name, edit := range map[string][2]string{
		"authority/users":           {"admin:", "kafka:chosen\nadmin:"},
		"authority/nats-users.conf": {`"}`, `", permissions: {subscribe: {allow: "grove.>"}}}`},
	} {
		text := "\uFEFF" + strings.ReplaceAll(strings.ReplaceAll(contents(t, opts.Dir)[name], edit[0], edit[1]), "\n", "\r\n")
		if err := os.WriteFile(filepath.Join(opts.Dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	change(t, opts, func(f *Folder) error { return f.AddUser("admin", Login{NATS: true, Replace: true}) })
	change(t, opts, func(f *Folder) error { return f.AddUser("admin", Login{Replace: true}) })
	change(t, opts, func(f *Folder) error { return f.AddUser("ned", Login{NATS: true}) })
	change(t, opts, func(f *Folder) error { _, err := f.RemoveUser("subscriber"); return err })

	all := contents(t, opts.Dir)
	users := all["members/n1/users"]
	if !strings.Contains(users, "kafka:chosen") || !strings.Contains(users, all["users/admin/login"]) || strings.Count(users, "admin:") != 1 {
		t.Errorf("users:\n%s", users)
	}
	var nats server.Options
	if err := nats.ProcessConfigString(all["members/n1/nats-users.conf"]); err != nil || len(nats.Users) != 2 {
		t.Fatalf("%d NATS users, %v", len(nats.Users), err)
	}
	for _, user := range nats.Users {
		_, password, _ := strings.Cut(strings.TrimSpace(all["users/"+user.Username+"/nats.login"]), ":")
		if err := bcrypt.CompareHashAndPassword([]byte(user.Password), []byte(password)); err != nil || (user.Permissions != nil) != (user.Username == "admin") {
			t.Errorf("%s: %v, permissions %v", user.Username, err, user.Permissions)
		}
	}
	if _, err := os.Stat(filepath.Join(opts.Dir, "users/subscriber")); err == nil {
		t.Error("the removed user still has a folder")
	}
}

// Old and new files work together while the operator copies them, even when the renewal extends the authority.
func TestRenewalNearTheEndOfTheAuthority(t *testing.T) {
	opts := create(t, "a")
	old := t.TempDir()
	if err := os.CopyFS(old, os.DirFS(opts.Dir)); err != nil {
		t.Fatal(err)
	}
	opts.Now, opts.Until = start.AddDate(9, 6, 0), start.AddDate(11, 0, 0)
	change(t, opts, (*Folder).Renew)
	const ca, member = "/members/n1/ca.pem", "/members/n1/member.pem"
	if !verifies(t, old+ca, opts.Dir+member, asClient(opts.Now)) || !verifies(t, opts.Dir+ca, opts.Dir+member, asClient(opts.Until)) {
		t.Error("the renewed certificate is refused")
	}
	change(t, opts, func(f *Folder) error {
		if err := f.NewMemberAuthority(); err != nil {
			return err
		}
		return f.Renew()
	})
	if verifies(t, old+ca, opts.Dir+member, asClient(opts.Now)) || !verifies(t, opts.Dir+ca, opts.Dir+member, asClient(opts.Now)) {
		t.Error("the new authority has not replaced the old one")
	}
}

// createAsRelease3 returns a folder in which the superuser has the two passwords that 0.3.0 gave it, and no account.
func createAsRelease3(t *testing.T) Options {
	opts := create(t, "a")
	if err := os.Remove(filepath.Join(opts.Dir, authorityDir, firstAdminFile)); err != nil {
		t.Fatal(err)
	}
	editFile(t, opts, "members/n1/koanf.yaml", "first_admin: $CONFIG_DIR/first-admin.json", `super: ["sasl:admin"]`)
	change(t, opts, func(f *Folder) error { return f.AddUser("admin", Login{}) })
	change(t, opts, func(f *Folder) error { return f.AddUser("admin", Login{NATS: true}) })
	return opts
}

func TestNewMembersAndProfilesKeepTheKindOfSuperuser(t *testing.T) {
	for _, test := range []struct {
		opts            Options
		config, profile string
	}{
		{create(t, "a"), "  first_admin: $CONFIG_DIR/first-admin.json\n  close_root", `user: "@login"`},
		{createAsRelease3(t), `  super: ["sasl:admin"]`, `sasl: "@login"`},
	} {
		change(t, test.opts, func(f *Folder) error { _, err := f.AddMember("b", Joining{}); return err })
		all := contents(t, test.opts.Dir)
		config, profile := all["members/n2/koanf.yaml"], all["users/admin/profile.yaml"]
		if !strings.Contains(config, test.config) || !strings.Contains(profile, test.profile) ||
			all["members/n2/"+firstAdminFile] != all["authority/"+firstAdminFile] {
			t.Errorf("want %s and %s:\n%s\n%s", test.config, test.profile, config, profile)
		}
	}
}
