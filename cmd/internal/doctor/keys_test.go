package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
)

func acceptContents(context.Context, config.Config, *datakey.Keyring) error { return nil }

func TestDoctorChecksTheKeyFile(t *testing.T) {
	t.Chdir(t.TempDir())
	err := errors.Join(os.Mkdir("data", 0o700), os.Mkdir("data2", 0o700), os.Symlink(filepath.Join("data", "key"), "link"))
	for name, mode := range map[string]os.FileMode{"data/key": 0o600, "data2/key": 0o640, "public": 0o644} {
		err = errors.Join(err, datakey.Create(name, datakey.Generate()), os.Chmod(name, mode))
	}
	if err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		"data2/key": "encryption ok key ",
		"data/key":  "encryption warning data.key_file is in the data directory",
		"link":      "encryption warning data.key_file is in the data directory",
		"public":    "encryption warning other users",
		"missing":   "encryption problem data.key_file: open missing",
	} {
		if err := os.WriteFile("settings", fmt.Appendf(nil, "data: {dir: data, key_file: %s}", file), 0o600); err != nil {
			t.Fatal(err)
		}
		var found Findings
		if CheckConfig(t.Context(), &found, "settings", acceptContents); !strings.Contains(fmt.Sprint(found), want) {
			t.Errorf("%s: %v", file, found)
		}
	}
}

func TestDoctorFindsMemberWithoutEncryption(t *testing.T) {
	probes := []Probe{{ID: "n1", Vitals: Vitals{Encryption: Encryption{Key: "0a"}}}, {ID: "n2"}, {ID: "n3", Error: "away"}}
	var found Findings
	if checkEncryption(&found, probes); len(found) != 1 || !strings.HasSuffix(found[0].Text, "but not n2") {
		t.Error(found)
	}
}
