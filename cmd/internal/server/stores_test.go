package server

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/cmd/internal/server/metrics"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/wasm/wasmtest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// The NATS frontend gets the present and the former key. A reload passes them on, because its settings outlive the process.
func TestNATSGetsItsKeys(t *testing.T) {
	cfg, first := config.Default(), datakey.Generate()
	old, keys := must(datakey.Parse("old", first)), must(datakey.Parse("new", must(datakey.Rotate("new", first))))
	r := &reloader{
		running: cfg, keys: keys, log: slog.New(slog.DiscardHandler), load: func() (config.Config, error) { return cfg, nil },
		specsOf: func(*config.Config) ([]plugins.Spec, error) { return nil, nil },
	}
	atStart := settingsOf(must(pluginSpecs(&cfg, nil, keys, 0, memoryBudget{})), natsName)
	for _, settings := range [][]byte{atStart, must(r.prepare()).nats} {
		var got nats.Settings
		if err := json.Unmarshal(settings, &got); err != nil {
			t.Fatal(err)
		}
		if got.StoreKey != keys.Secret("nats store") || !slices.Equal(got.OldStoreKeys, []string{old.Secret("nats store")}) {
			t.Errorf("the keys are %q and %q", got.StoreKey, got.OldStoreKeys)
		}
	}
}

// A server that encrypts deletes the compiled validators of its time in clear text, and keeps no new ones.
func TestNoCompiledModulesWithAKey(t *testing.T) {
	cfg, keyFile := testConfig(t), filepath.Join(t.TempDir(), "data.key")
	isCached := func() bool { _, err := os.Stat(filepath.Join(cfg.DataDir, moduleCache)); return err == nil }
	compile := func(keys *datakey.Keyring) {
		b, conf := &backend{log: slog.New(slog.DiscardHandler)}, core.Config{Dir: cfg.DataDir}
		defer b.close()
		if err := b.openEngine(&conf, backendOptions{keys: keys, metrics: metrics.New()}); err != nil {
			t.Fatal(err)
		}
		must(conf.Engine.Load(t.Context(), sdk.Module{Code: wasmtest.Guest(wasmtest.I64(0)).Encode()}))
	}
	if compile(nil); !isCached() {
		t.Fatal("without a key there is no cache")
	}
	if err := os.WriteFile(keyFile, datakey.Generate(), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg.Keys = must(config.Load(parsed(t, "--data.key_file", keyFile))).Keys
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	stopWhenServing := writerFunc(func(text string) {
		if strings.Contains(text, "Ctrl-C") {
			stop()
		}
	})
	if err := Run(ctx, cfg, Options{Out: stopWhenServing, Log: io.Discard}); err != nil || isCached() {
		t.Fatalf("%v; the cache exists: %v", err, isCached())
	}
	if compile(must(cfg.Keys.Load(t.Context()))); isCached() {
		t.Error("with a key there is a cache")
	}
}
