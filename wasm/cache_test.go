package wasm

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	. "github.com/grove-coordination/grove/wasm/wasmtest"
)

// TestTrim keeps the newest, as many and as much as may be.
func TestTrim(t *testing.T) {
	tests := []struct {
		files int
		bytes int64
		want  string
	}{
		{10, 1000, "0 1 2 3 4"},
		{3, 1000, "2 3 4"},
		{10, 25, "3 4"},
		{10, 9, ""},
		{0, 1000, ""},
	}
	for _, test := range tests {
		folder := t.TempDir()
		if err := os.Mkdir(filepath.Join(folder, "version"), 0o700); err != nil {
			t.Fatal(err)
		}
		for i := range 5 {
			path := filepath.Join(folder, []string{"", "version"}[i%2], fmt.Sprint(i))
			made := time.Unix(int64(1000+i), 0)
			if err := os.WriteFile(path, make([]byte, 10), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Chtimes(path, made, made); err != nil {
				t.Fatal(err)
			}
		}
		if err := trim(folder, test.files, test.bytes); err != nil {
			t.Fatal(err)
		}
		left, err := cachedFiles(folder)
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, file := range left {
			names = append(names, filepath.Base(file.path))
		}
		slices.Sort(names)
		if got := strings.Join(names, " "); got != test.want {
			t.Errorf("%d files, %d bytes: left %q, want %q", test.files, test.bytes, got, test.want)
		}
	}
}

// Whatever happens to the cache folder while an engine runs, or between two, every validator is loaded and judges.
func TestCacheOnlyCostsTime(t *testing.T) {
	code := refusing(sdk.Rejection{Reason: "no"})
	harms := map[string]func(t *testing.T, folder string, files []cached){
		"removed":          func(t *testing.T, folder string, _ []cached) { remove(t, folder) },
		"a file in place":  func(t *testing.T, folder string, _ []cached) { remove(t, folder); write(t, folder, nil) },
		"everything empty": func(t *testing.T, _ string, files []cached) { changeAll(t, files, func([]byte) []byte { return nil }) },
		"everything halved": func(t *testing.T, _ string, files []cached) {
			changeAll(t, files, func(data []byte) []byte { return data[:len(data)/2] })
		},
		"seal removed": func(t *testing.T, _ string, files []cached) { remove(t, files[0].path) },
	}
	for at := range 60 { // the header, with the places of the functions
		harms[fmt.Sprintf("byte %d flipped", at)] = func(t *testing.T, _ string, files []cached) {
			changeAll(t, files[1:], func(data []byte) []byte { data[at] ^= 0x41; return data })
		}
	}
	for _, part := range []int{1, 2, 3} {
		harms[fmt.Sprintf("byte at %d/4 flipped", part)] = func(t *testing.T, _ string, files []cached) {
			changeAll(t, files[1:], func(data []byte) []byte { data[len(data)*part/4] ^= 1; return data })
		}
	}
	for name, harm := range harms {
		t.Run(name, func(t *testing.T) {
			folder := filepath.Join(t.TempDir(), "cache")
			if err := load(t, newEngine(t, Config{CacheDir: folder}), sdk.Module{Code: code}).Close(); err != nil {
				t.Fatal(err)
			}
			files, err := cachedFiles(folder)
			if err != nil || len(files) != 2 || filepath.Base(files[0].path) != sealName {
				t.Fatalf("files %v, %v; want the seal and one of wazero", files, err)
			}
			e := newEngine(t, Config{CacheDir: folder})
			harm(t, folder, files)
			for range 2 {
				refuses(t, load(t, e, sdk.Module{Code: code}))
			}
			refuses(t, load(t, newEngine(t, Config{CacheDir: folder}), sdk.Module{Code: code}))
		})
	}
}

type damageCount int

func (c *damageCount) Add() { *c++ }

// Only a file that differs from its seal counts as damage, and only once.
func TestDamagedCacheIsReported(t *testing.T) {
	code, damaged := refusing(sdk.Rejection{Reason: "no"}), damageCount(0)
	config := Config{CacheDir: t.TempDir(), Damaged: &damaged}
	start := func(want int) []cached {
		t.Helper()
		refuses(t, load(t, newEngine(t, config), sdk.Module{Code: code}))
		files, err := cachedFiles(config.CacheDir)
		if err != nil || int(damaged) != want {
			t.Fatalf("%d modules were damaged, want %d; %v", damaged, want, err)
		}
		return files
	}
	write(t, start(0)[0].path, nil) // a crash has left an empty seal
	changeAll(t, start(0)[1:], func(data []byte) []byte { data[len(data)/2] ^= 1; return data })
	start(1)
	start(1)
}

// A second engine reads what the first has compiled, and writes nothing.
func TestCacheIsUsed(t *testing.T) {
	folder := t.TempDir()
	var before []cached
	for range 2 {
		load(t, newEngine(t, Config{CacheDir: folder}), sdk.Module{Code: with(func(*Module) {})})
		files, err := cachedFiles(folder)
		if err != nil || before != nil && !slices.Equal(files, before) {
			t.Errorf("files %v, %v; want %v", files, err, before)
		}
		before = files
	}
}

// Two processes share the folder, while somebody empties it again and again.
func TestSharedCacheFolder(t *testing.T) {
	code, folder := refusing(sdk.Rejection{Reason: "no"}), filepath.Join(t.TempDir(), "cache")
	var running sync.WaitGroup
	for range 2 {
		running.Go(func() {
			for range 50 {
				e, err := New(Config{CacheDir: folder, Logger: slog.New(slog.DiscardHandler)})
				if err != nil {
					t.Error(err)
					return
				}
				v, err := e.Load(t.Context(), sdk.Module{Code: code})
				if err != nil {
					t.Error(err)
					return
				}
				refuses(t, v.(*Validator))
				if err := errors.Join(v.(*Validator).Close(), e.Close()); err != nil {
					t.Error(err)
				}
			}
		})
	}
	running.Go(func() {
		for range 50 {
			_ = os.RemoveAll(folder) // fails when a file is made meanwhile
		}
	})
	running.Wait()
}

// Two rules with one module are loaded at once, as when a server starts.
func TestSameModuleAtOnce(t *testing.T) {
	code, folder := refusing(sdk.Rejection{Reason: "no"}), t.TempDir()
	load(t, newEngine(t, Config{CacheDir: folder}), sdk.Module{Code: code})
	for range 300 {
		e := newEngine(t, Config{CacheDir: folder})
		var loading sync.WaitGroup
		for range 2 {
			loading.Go(func() {
				if _, err := e.Load(t.Context(), sdk.Module{Code: code}); err != nil {
					t.Error(err)
				}
			})
		}
		loading.Wait()
	}
}

func refuses(t *testing.T, v *Validator) {
	t.Helper()
	if _, ok := errors.AsType[*sdk.Rejection](v.Validate(t.Context(), set("/a", "x"))); !ok {
		t.Error("the validator does not refuse")
	}
}

func changeAll(t *testing.T, files []cached, change func([]byte) []byte) {
	t.Helper()
	for _, file := range files {
		data, err := os.ReadFile(file.path)
		if err != nil {
			t.Fatal(err)
		}
		write(t, file.path, change(data))
	}
}

func write(t *testing.T, file string, data []byte) {
	t.Helper()
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func remove(t *testing.T, folder string) {
	t.Helper()
	if err := os.RemoveAll(folder); err != nil {
		t.Fatal(err)
	}
}
