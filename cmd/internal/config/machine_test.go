package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A wrong path or host is named, and a file in a volume that the caller cannot mount is accepted.
func TestMachineLacksWhatTheSettingsName(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "koanf.yaml")
	assumed := []string{filepath.Join(dir, "volume"), filepath.Join(dir, "secret", "key")}
	t.Chdir(dir)
	t.Setenv("PATH", filepath.Join(dir, "secret"))
	for _, test := range []struct{ settings, want string }{
		{"data: {key_file: $CONFIG_DIR/koanf.yaml}", ""},
		{"data: {key_file: $CONFIG_DIR/volume/any/key}", ""},
		{"data: {key_file: $CONFIG_DIR/secret/key}", ""},
		{"data: {key_file: $CONFIG_DIR/secret/keys}", "data.key_file"},
		{"data: {key_file: $CONFIG_DIR/volumes/key}", "data.key_file"},
		{"data: {dir: $CONFIG_DIR/new/data}", ""},
		{"data: {dir: $CONFIG_DIR/koanf.yaml}", "data.dir"},
		{"data: {dir: $CONFIG_DIR/.}", ""},
		{"data: {dir: /proc}", "data.dir"}, // even root cannot write there
		{"data: {key_command: [missing]}", "data.key_command"},
		{"data: {key_command: [key]}", ""},
		{"nats: {users_file: $CONFIG_DIR/missing}", "nats.users_file"},
		{"nats: {users_file: $CONFIG_DIR/missing, enabled: false}", ""},
		{"tls: {client_ca: $CONFIG_DIR/missing, client_auth: want}", "tls.client_ca"},
		{"tls: {client_ca: $CONFIG_DIR/missing, client_auth: none}", ""},
		{"kerberos: {keytab: $CONFIG_DIR/volume/keytab}", ""},
		{"kerberos: {keytab: $CONFIG_DIR/volume/keytab, auth_to_local: DEFUALT}", "kerberos.auth_to_local"},
		{"log: {audit: $CONFIG_DIR/koanf.yaml/new.log}", "log.audit"},
		{"log: {audit: $CONFIG_DIR/new.log}", ""},
		{"log: {audit: $CONFIG_DIR/koanf.yaml}", ""},
		{"log: {audit: /dev/null}", ""},
		{"log: {audit: $CONFIG_DIR/.}", "log.audit"},
		{"log: {audit: $CONFIG_DIR/missing/new.log}", "log.audit"},
		{"frontends: [{name: a, command: $CONFIG_DIR/volume/a}]", ""},
		{"frontends: [{name: a, command: $CONFIG_DIR/a}]", "frontends: a"},
		{"listen: {zookeeper: '203.0.113.7:2181'}", "listen.zookeeper: 203.0.113.7 is not an address"},
		{"listen: {zookeeper: 'n1.invalid:2181'}", "listen.zookeeper: n1.invalid is not an address"},
		{"{node.id: g-0, listen.zookeeper: 'g-0.invalid:2181', kubernetes: {service: g, api: 'https://api', account: a}}", ""},
		{"listen: {zookeeper: 'localhost:9180'}", "needs the same port as listen.admin"},
		{"{data.dir: $CONFIG_DIR/new/data, log.audit: $CONFIG_DIR/new/data/audit.log}", ""},
		{"nats: {store_dir: $CONFIG_DIR/koanf.yaml/nats}", "nats.store_dir"},
	} {
		if err := os.WriteFile(file, []byte(test.settings), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := Verify(file, nil, func(c Config) error { return c.CheckMachine(assumed) })
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", test.settings, err, test.want)
		}
	}
}
