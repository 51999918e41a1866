package validator

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/usercache"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/wasm/wasmtest"
)

func TestASecondCommandDoesNotCompileAgain(t *testing.T) {
	cache := filepath.Join(filepath.Dir(t.TempDir()), "cache") // that parent is private with every umask
	usercache.Root = func() (string, error) { return cache, nil }
	t.Cleanup(usercache.Disable)
	load := func() (compiled string) {
		engine, err := newEngine(slog.DiscardHandler)
		if err != nil {
			t.Fatal(err)
		}
		defer engine.Close()
		v, err := engine.Load(t.Context(), sdk.Module{Code: wasmtest.Guest(wasmtest.I64(0)).Encode()})
		if err != nil {
			t.Fatal(err)
		}
		defer v.(io.Closer).Close()
		files, _ := filepath.Glob(filepath.Join(cache, "grove/modules/*/*/*"))
		if len(files) != 1 {
			t.Fatalf("the cache has %v", files)
		}
		return files[0]
	}
	earlier := time.Now().Add(-time.Hour)
	if err := os.Chtimes(load(), earlier, earlier); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(load())
	if err != nil || info.ModTime().After(earlier) {
		t.Errorf("the compiled code was written again: %v", err)
	}
}
