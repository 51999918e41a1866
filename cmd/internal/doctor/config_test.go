package doctor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDoctorReadsTheUsersOfNATS(t *testing.T) {
	dir := t.TempDir()
	file, users := filepath.Join(dir, "koanf.yaml"), filepath.Join(dir, "users.conf")
	for text, right := range map[string]bool{"authorization { users: [{user: ann, password: secret}] }": true, "garbage {{": false, "": false} {
		settings := fmt.Appendf(nil, "nats: {users_file: %q}", users)
		if err := errors.Join(os.WriteFile(file, settings, 0o600), os.WriteFile(users, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
		var found Findings
		if CheckConfig(&found, file); strings.Contains(fmt.Sprint(found), "is valid") != right {
			t.Errorf("with the users %q: %v", text, found)
		}
	}
}

func TestDoctorChecksTheSettingsForAnExternalNATS(t *testing.T) {
	file := filepath.Join(t.TempDir(), "koanf.yaml")
	for key, want := range map[string]string{
		"replicas: 3": "is valid", "users_file: $CONFIG_DIR/koanf.yaml": "nats.users_file", "secret: $CONFIG_DIR/missing": "nats.secret",
	} {
		if err := os.WriteFile(file, []byte("nats:\n  url: nats://127.0.0.1:1\n  "+key), 0o600); err != nil {
			t.Fatal(err)
		}
		var found Findings
		if CheckConfig(&found, file); !strings.Contains(fmt.Sprint(found), want) {
			t.Errorf("with %s: %v", key, found)
		}
	}
}
