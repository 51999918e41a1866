package server

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// writeInputs fills a new working directory with right and wrong files.
func writeInputs(t *testing.T) {
	t.Chdir(t.TempDir())
	now := time.Now()
	ca := must(authority.New("ca", now))
	pair := must(ca.Issue("n1", []string{"localhost"}, now, now.Add(time.Hour)))
	for name, content := range map[string][]byte{
		"ca.pem": ca.CertificatePEM(), "pair.pem": pair, "chain.pem": slices.Concat(ca.CertificatePEM(), pair),
		"a.key": datakey.Generate(), "b.key": datakey.Generate(), "garbage": []byte("garbage \xe9 {{"), "zookeeper/currentEpoch": nil,
	} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, content, 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

// loadSettings returns a configuration on free ports with some settings in YAML.
func loadSettings(t *testing.T, settings string) config.Config {
	t.Helper()
	text := "{data.min_free: 80MiB, listen: {zookeeper: '127.0.0.1:0', peer: '127.0.0.1:0', admin: off, http: off}, " + settings + "}"
	if !strings.Contains(settings, "nats") {
		text = "{nats.enabled: false, " + text[1:]
	}
	cfg, err := config.ParseFile("koanf.yaml", []byte(text), nil)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// startError returns the error with which a server refuses to start.
func startError(ctx context.Context, cfg config.Config) error {
	s, err := Start(ctx, cfg, Options{})
	if err != nil {
		return err
	}
	return s.Stop()
}

func allFiles(t *testing.T) map[string]string {
	files := make(map[string]string)
	err := filepath.WalkDir(".", func(path string, _ fs.DirEntry, err error) error {
		content, _ := os.ReadFile(path) // a directory has none
		files[path] = string(content)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

const (
	secureClients = "listen.zookeeper_tls: '127.0.0.1:0', "
	rightPair     = "tls.certificate: pair.pem, tls.key: pair.pem, "
)

// wrongFiles has settings with which no server starts, because of the content of a file.
var wrongFiles = []string{
	secureClients + "tls.certificate: chain.pem, tls.key: pair.pem",
	secureClients + rightPair + "tls.client_auth: want, tls.client_ca: garbage",
	"tls.peer_certificate: chain.pem, tls.peer_key: pair.pem, tls.peer_ca: ca.pem",
	"tls.peer_certificate: pair.pem, tls.peer_key: pair.pem, tls.peer_ca: garbage",
	"etcd: {listen: '127.0.0.1:0', tls: 'on', certificate: chain.pem, key: pair.pem}",
	"etcd: {listen: '127.0.0.1:0', tls: need, client_ca: ca.pem, clients_file: garbage}, " + rightPair,
	"frontends: [{name: a, command: ./garbage, listen: '127.0.0.1:0', tls: true}], tls.certificate: chain.pem, tls.key: pair.pem",
	"sasl.users_file: garbage",
	"kerberos.keytab: garbage",
	"auth.first_admin: garbage",
	"oidc.providers: [{name: a, issuer: 'https://a.invalid', audience: a, keys_file: garbage}]",
	"data.key_file: garbage",
	"data.key_command: [cat, garbage]",
	"data.dir: zookeeper",
}

func TestCheckRefusesWhatTheServerRefuses(t *testing.T) {
	wrongValues := []string{secureClients, "session.min_timeout: 1ns"}
	for _, settings := range slices.Concat(wrongFiles, wrongValues) {
		simtest.Run(t, func(t *testing.T) {
			writeInputs(t)
			ctx, cfg, before := networktest.Context(t), loadSettings(t, settings), allFiles(t)
			checked := Check(ctx, cfg, nil)
			if !maps.Equal(before, allFiles(t)) {
				t.Errorf("%s: the check has changed a file", settings)
			}
			if refused := startError(ctx, cfg); checked == nil || refused == nil || !strings.Contains(refused.Error(), checked.Error()) {
				t.Errorf("%s:\nthe check says %v\nthe server says %v", settings, checked, refused)
			}
		})
	}
}

// The chart's job lacks the members' volumes.
func TestCheckReadsNoAssumedFile(t *testing.T) {
	writeInputs(t)
	assumed := []string{"chain.pem", "garbage", "zookeeper"}
	for _, settings := range append(wrongFiles, "nats.users_file: garbage") {
		if err := Check(t.Context(), loadSettings(t, settings), assumed); err != nil {
			t.Errorf("%s: %v", settings, err)
		}
	}
	wrongCA := loadSettings(t, secureClients+"sasl.users_file: garbage, tls.certificate: ca.pem, tls.key: pair.pem")
	if err := Check(t.Context(), wrongCA, assumed); err == nil {
		t.Error("an assumed file hides a mistake in another file")
	}
}

func TestCheckReadsTheFilesOfNATS(t *testing.T) {
	writeInputs(t)
	for settings, want := range map[string]string{
		"nats: {users_file: garbage}":                             "nats.users_file",
		"nats: {tls_cert: chain.pem, tls_key: pair.pem}":          "chain.pem",
		"nats: {url: 'nats://127.0.0.1:1', users_file: pair.pem}": "nats.users_file",
		"nats: {url: 'nats://127.0.0.1:1', secret: missing}":      "nats.secret",
		"nats: {url: 'nats://127.0.0.1:1', replicas: 3}":          "",
	} {
		if err := Check(t.Context(), loadSettings(t, settings), nil); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", settings, err, want)
		}
	}
}

func TestCheckComparesTheDataDirectoryOfARunningServer(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		writeInputs(t)
		ctx, right := networktest.Context(t), loadSettings(t, "data.key_file: a.key")
		running := must(Start(ctx, right, Options{}))
		if err := Check(ctx, right, nil); err != nil {
			t.Errorf("with the settings of the server: %v", err)
		}
		checked := make(map[string]error)
		for _, settings := range []string{
			"data.key_file: b.key", "log.level: info", "data.key_file: a.key, node.id: other",
			"data.key_file: a.key, cluster.members: 'n1=127.0.0.1:1,n2=127.0.0.1:2,n3=127.0.0.1:3'",
		} {
			cfg := loadSettings(t, settings)
			checked[settings] = Check(ctx, cfg, nil)
			if err := CheckContents(ctx, cfg, must(cfg.Keys.Load(ctx))); fmt.Sprint(err) != fmt.Sprint(checked[settings]) {
				t.Errorf("%s: with loaded keys, the check says %v", settings, err)
			}
		}
		if err := running.Stop(); err != nil {
			t.Fatal(err)
		}
		for settings, err := range checked {
			if refused := startError(ctx, loadSettings(t, settings)); err == nil || refused == nil || !strings.Contains(refused.Error(), err.Error()) {
				t.Errorf("%s:\nthe check says %v\nthe server says %v", settings, err, refused)
			}
		}
	})
}
