package validator

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/sdk/shared/abi"
	"github.com/grove-coordination/grove/wasm/wasmtest"
)

// acceptingEngine returns a module that needs settings, and accepts every write.
func acceptingEngine() string {
	m := wasmtest.Guest(wasmtest.I64(0))
	m.Funcs = append(m.Funcs,
		wasmtest.Func{Export: abi.ExportConfigure, Sig: "ii:I", Body: wasmtest.I64(0)},
		wasmtest.Func{Export: abi.ExportNeedsSettings, Sig: ":"})
	return string(m.Encode())
}

// workIn makes a new working directory with files.
func workIn(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	for name, content := range files {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

const oneCase = "cases: [{create: /a, expect: admit}]"

func TestAModuleThatNeedsSettingsIsRefusedWithoutThem(t *testing.T) {
	workIn(t, map[string]string{"engine.wasm": acceptingEngine(), "cases.yaml": oneCase, "script": "text", "empty": ""})
	args := []string{"validator", "test", "engine.wasm", "cases.yaml"}
	if _, err := clitest.Run(t.Context(), Commands, io.Discard, args...); err == nil || !strings.Contains(err.Error(), "needs settings") {
		t.Errorf("without settings: %v", err)
	}
	_, err := clitest.Run(t.Context(), Commands, io.Discard, append(args, "--settings", "empty")...)
	if err == nil || !strings.Contains(err.Error(), "needs settings") {
		t.Errorf("with an empty file: %v", err)
	}
	if _, err := clitest.Run(t.Context(), Commands, io.Discard, append(args, "--settings", "script")...); err != nil {
		t.Errorf("with settings: %v", err)
	}
}
