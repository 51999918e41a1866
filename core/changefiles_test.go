package core

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
)

func changesDir(cfg Config) string { return filepath.Join(cfg.Dir, "changes") }

func changeFiles(t *testing.T, cfg Config) []string {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(changesDir(cfg), "*"))
	if len(files) == 0 {
		t.Fatal("the change log has no files")
	}
	return files
}

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// rewrite replaces the content of a file.
func rewrite(t *testing.T, path string, change func([]byte) []byte) {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err, os.WriteFile(path, change(data), 0o600))
}

// After each kind of damage the log begins after it, has all that follows, and the files are whole again.
func TestDamagedChangeLogBeginsLater(t *testing.T) {
	damages := map[string]func(*testing.T, string){
		"content": func(t *testing.T, path string) { rewrite(t, path, func(b []byte) []byte { return flip(b, 100) }) },
		"header":  func(t *testing.T, path string) { rewrite(t, path, func(b []byte) []byte { return flip(b, 20) }) },
		"cut":     func(t *testing.T, path string) { rewrite(t, path, func(b []byte) []byte { return b[:len(b)/2] }) },
		"deleted": func(t *testing.T, path string) { must(t, os.Remove(path)) },
	}
	for name, damage := range damages {
		for _, finder := range []string{"reader", "scrub", "start"} {
			t.Run(name+"/"+finder, func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					cfg := withFiles(t)
					cfg.ScrubInterval = 5 * time.Second
					n := openNode(t, cfg)
					fill(t, n, "/a", 450)
					saveSnapshot(t, n)
					want := mustReadAll(t, n, sdk.Following{})
					n = reopen(t, n, cfg) // no page is in memory
					damage(t, changeFiles(t, cfg)[1])
					if err := VerifyChangeLog(cfg.Dir, nil, math.MaxInt64); !errors.Is(err, disk.ErrDamaged) {
						t.Errorf("the check of the folder gives %v", err)
					}
					switch finder {
					case "scrub":
						if time.Sleep(6 * time.Second); floorOf(t, n) == 0 {
							t.Error("the scrub has found nothing")
						}
					case "start":
						n = reopen(t, n, cfg)
					}
					wantGap(t, n, 0)
					got := mustReadAll(t, n, sdk.Following{From: floorOf(t, n)})
					if len(got) < 70 || !reflect.DeepEqual(got, want[len(want)-len(got):]) || want[len(want)-len(got)-1].Zxid != floorOf(t, n) {
						t.Errorf("%d changes are left after the floor %#x", len(got), floorOf(t, n))
					}
					synctest.Wait()
					if found := n.Integrity(); found.Found != 1 || found.Last == "" || VerifyChangeLog(cfg.Dir, nil, math.MaxInt64) != nil {
						t.Errorf("%+v, and the check of the folder gives %v", found, VerifyChangeLog(cfg.Dir, nil, math.MaxInt64))
					}
				})
			})
		}
	}
}

// A power cut destroys what was written after the last snapshot. Raft's log gives it again.
func TestTornChangeLogIsRebuilt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := withFiles(t)
		n := openNode(t, cfg)
		fill(t, n, "/a", 105)
		saveSnapshot(t, n)
		first := changeFiles(t, cfg)[0]
		synced, err := os.ReadFile(first)
		snapshot := n.store.Zxid()
		fill(t, n, "/b", 300)
		want := mustReadAll(t, n, sdk.Following{Details: true})
		must(t, err, n.Close(), os.Truncate(changeFiles(t, cfg)[1], 0))
		rewrite(t, first, func(b []byte) []byte { clear(b[len(synced)+70:]); return b })
		must(t, VerifyChangeLog(cfg.Dir, nil, snapshot))
		n = openNode(t, cfg)
		got := mustReadAll(t, n, sdk.Following{Details: true})
		if synctest.Wait(); !reflect.DeepEqual(got, want) || n.Integrity().Found != 0 || VerifyChangeLog(cfg.Dir, nil, math.MaxInt64) != nil {
			t.Errorf("%d of %d changes, %+v, %v", len(got), len(want), n.Integrity(), VerifyChangeLog(cfg.Dir, nil, math.MaxInt64))
		}
	})
}

// A folder goes back to a copy and takes another course, while the files of the first course return.
func TestFilesOfAnotherHistoryAreNotServed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		first, second := withFiles(t), withFiles(t)
		n := openNode(t, first)
		fill(t, n, "/both", 100)
		saveSnapshot(t, n)
		must(t, n.Close(), os.CopyFS(second.Dir, os.DirFS(first.Dir)))
		n = openNode(t, first)
		undone := fill(t, n, "/first", 100) + 50
		saveSnapshot(t, n)
		must(t, n.Close())
		swapFiles := func() {
			must(t, os.RemoveAll(changesDir(second)), os.CopyFS(changesDir(second), os.DirFS(changesDir(first))))
		}

		swapFiles()
		time.Sleep(time.Minute)
		n = openNode(t, second)
		fill(t, n, "/second", 100)
		got := mustReadAll(t, n, sdk.Following{})
		if len(got) != 200 || got[99].Changes[0].Path != "/both" || got[100].Changes[0].Path != "/second" {
			t.Fatalf("the second course has %d changes", len(got))
		}
		_, err := readAll(t, n, sdk.Following{From: undone})
		if gap, ok := errors.AsType[*sdk.CompactedError](err); !ok || gap.Floor < undone || gap.Floor >= got[100].Zxid {
			t.Errorf("a reader of the first course gets %v", err)
		}

		saveSnapshot(t, n)
		must(t, n.Close())
		swapFiles()
		n = openNode(t, second)
		wantGap(t, n, 0)
		if floor := floorOf(t, n); floor < got[100].Zxid {
			t.Errorf("the floor is %#x, before the second course", floor)
		}
	})
}

// Two clusters have used the same zxids, and one gets the files of the other.
func TestFilesWithTheSameZxidsAreNotServed(t *testing.T) {
	var folders []Config
	for _, path := range []string{"/a", "/b"} {
		cfg := withFiles(t)
		folders = append(folders, cfg)
		simulate(t, func(t *testing.T) {
			cfg.Now = func() time.Time { return time.Unix(1e9, 0) }
			n := openNode(t, cfg)
			awaitNewCluster(t, []*Node{n})
			fill(t, n, path, 100)
			saveSnapshot(t, n)
		})
	}
	must(t, os.RemoveAll(changesDir(folders[0])), os.Rename(changesDir(folders[1]), changesDir(folders[0])))
	simulate(t, func(t *testing.T) { wantGap(t, openNode(t, folders[0]), 0) })
}

// A release that ignores the files runs in between. They continue if the window of its snapshot reaches back to them.
func TestFilesAfterAnEarlierRelease(t *testing.T) {
	for writes, kept := range map[int]bool{3: true, 100: false} {
		simulate(t, func(t *testing.T) {
			cfg, aside := withFiles(t), filepath.Join(t.TempDir(), "aside")
			n := openNode(t, cfg)
			fill(t, n, "/a", 100)
			saveSnapshot(t, n)
			must(t, n.Close(), os.Rename(changesDir(cfg), aside))
			n = openNode(t, Config{ID: cfg.ID, Dir: cfg.Dir, Feed: cfg.Feed})
			fill(t, n, "/b", writes)
			saveSnapshot(t, n)
			must(t, n.Close(), os.Rename(aside, changesDir(cfg)))
			if n = openNode(t, cfg); !kept {
				wantGap(t, n, 0)
			} else if got := mustReadAll(t, n, sdk.Following{}); len(got) != 100+writes {
				t.Errorf("%d changes are left", len(got))
			}
		})
	}
}

// testKeys is a disk.Cipher whose keys are their names. The first one encrypts.
type testKeys []string

func aeadOf(key string) cipher.AEAD {
	sum := sha256.Sum256([]byte(key))
	block, _ := aes.NewCipher(sum[:])
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return aead
}

func (k testKeys) KeyID() string         { return k[0] }
func (k testKeys) HasKey(id string) bool { return slices.Contains(k, id) }

func (k testKeys) Encrypt(plain, context []byte) ([]byte, error) {
	return aeadOf(k[0]).Seal(nil, nil, plain, context), nil
}

func (k testKeys) Decrypt(encrypted, context []byte) (plain []byte, err error) {
	for _, key := range k {
		if plain, err = aeadOf(key).Open(nil, nil, encrypted, context); err == nil {
			break
		}
	}
	return plain, err
}

// The streams of snapshots stay in clear text.
type openStream struct{ io.Writer }

func (openStream) Close() error { return nil }
func (testKeys) EncryptStream(w io.Writer, _ []byte) (io.WriteCloser, error) {
	return openStream{w}, nil
}
func (testKeys) DecryptStream(r io.Reader, _ []byte) (io.Reader, error) { return r, nil }

// An operator turns encryption on, replaces the key, and turns it off. The change log stays, and needs only the new key.
func TestChangeLogFollowsTheKey(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := withFiles(t)
		n := openNode(t, cfg)
		fill(t, n, "/secret", 200)
		saveSnapshot(t, n)
		for i, keys := range []testKeys{{"a"}, {"b", "a"}, {"b"}, {"", "b"}, {""}, {"c"}} {
			must(t, n.Close())
			if i == 1 {
				if _, err := Open(Config{ID: cfg.ID, Dir: cfg.Dir, PeerListener: listen(t), Cipher: testKeys{"x"}}); !errors.Is(err, disk.ErrKey) {
					t.Fatalf("with a wrong key: %v", err)
				}
			}
			cfg.Cipher = keys
			n = openNode(t, cfg)
			if got := mustReadAll(t, n, sdk.Following{}); len(got) != 200+20*i {
				t.Fatalf("with the keys %q, %d changes are left", keys, len(got))
			}
			fill(t, n, fmt.Sprint("/secret", i), 20)
			saveSnapshot(t, n)
			must(t, VerifyChangeLog(cfg.Dir, keys, math.MaxInt64), VerifyChangeLog(cfg.Dir, nil, math.MaxInt64))
			for _, path := range changeFiles(t, cfg) {
				if data, _ := os.ReadFile(path); bytes.Contains(data, []byte("/secret")) != (keys[0] == "") {
					t.Errorf("with the keys %q, %s is not as it should be", keys, path)
				}
			}
		}
	})
}

// Files in clear text are forged in an encrypted folder, even if they lead into its state.
func TestClearChangeLogInAnEncryptedFolderIsDropped(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg, clearText := withFiles(t), t.TempDir()
		n := openNode(t, cfg)
		fill(t, n, "/a", 100)
		saveSnapshot(t, n)
		must(t, os.CopyFS(clearText, os.DirFS(changesDir(cfg))))
		cfg.Cipher = testKeys{"a"}
		must(t, reopen(t, n, cfg).Close(), os.RemoveAll(changesDir(cfg)), os.Rename(clearText, changesDir(cfg)))
		wantGap(t, openNode(t, cfg), 0)
	})
}
