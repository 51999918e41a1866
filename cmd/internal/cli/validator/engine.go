package validator

import (
	"log/slog"

	"github.com/grove-coordination/grove/cmd/internal/system/usercache"
	"github.com/grove-coordination/grove/wasm"
)

// newEngine returns an engine that keeps compiled modules in the user's cache.
func newEngine(log slog.Handler) (*wasm.Engine, error) {
	folder, _ := usercache.Folder("modules") // without a safe folder, each command compiles
	return wasm.New(wasm.Config{Logger: slog.New(log), CacheDir: folder})
}
