package core

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/sdk"
)

// withFiles returns the configuration of a single node whose change log has little room in memory, and much on disk.
func withFiles(t *testing.T) Config {
	return Config{ID: "n1", Dir: t.TempDir(), Feed: feed.Limits{Bytes: 4 << 10, Details: true}, FeedDiskBytes: 1 << 20}
}

// reopen closes a node, and opens its folder again.
func reopen(t *testing.T, n *Node, cfg Config) *Node {
	t.Helper()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	return openNode(t, cfg)
}

// saveSnapshot makes a node write a snapshot, from which its next start begins.
func saveSnapshot(t *testing.T, n *Node) {
	t.Helper()
	synctest.Wait()
	if err := n.log.log.(*replica.Log).Snapshot(); err != nil {
		t.Fatal(err)
	}
}

// fill makes a node, and changes it many times. It returns the zxid before.
func fill(t *testing.T, n *Node, path string, changes int) int64 {
	t.Helper()
	c, before := openClient(t, n, sdk.Login{}), n.store.Zxid()
	c.must(create(path, ""))
	for i := range changes - 1 {
		c.must(set(path, fmt.Sprint(i, strings.Repeat(" value", 40))))
	}
	synctest.Wait()
	return before
}

// readAll returns the transactions with changes that a reader gets, up to the present. Without identities it may read all.
func readAll(t *testing.T, n *Node, want sdk.Following, who ...sdk.Identity) (all []sdk.Transaction, err error) {
	t.Helper()
	var changes sdk.Feed
	if who == nil {
		changes, err = n.Follow(t.Context(), want)
	} else {
		changes, err = n.FollowAs(t.Context(), who, want)
	}
	status, _ := n.Status(t.Context())
	for got, reached := make([]sdk.Transaction, 7), want.From; err == nil && reached < status.Last; {
		var count int
		count, err = changes.Next(within(t), got)
		for _, txn := range got[:count] {
			if reached = txn.Zxid; len(txn.Changes) > 0 {
				all = append(all, txn)
			}
		}
	}
	return all, err
}

func mustReadAll(t *testing.T, n *Node, want sdk.Following, who ...sdk.Identity) []sdk.Transaction {
	t.Helper()
	all, err := readAll(t, n, want, who...)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func floorOf(t *testing.T, n *Node) int64 {
	status, _ := n.Status(t.Context())
	return status.Floor
}

// wantGap fails unless a reader from a zxid learns the floor of the status.
func wantGap(t *testing.T, n *Node, from int64) {
	t.Helper()
	_, err := readAll(t, n, sdk.Following{From: from})
	if gap, ok := errors.AsType[*sdk.CompactedError](err); !ok || gap.Floor != floorOf(t, n) {
		t.Fatalf("a reader from %#x gets %v, and the floor is %#x", from, err, floorOf(t, n))
	}
}

// A reader lingers when it has all changes, and not at the end of each block in the files.
func TestReaderOfTheFilesDoesNotLinger(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := openNode(t, withFiles(t))
		from, began := fill(t, n, "/a", 200), time.Now()
		if all := mustReadAll(t, n, sdk.Following{From: from, Linger: time.Second}); len(all) != 200 || time.Since(began) >= time.Second {
			t.Errorf("%d changes take %v", len(all), time.Since(began))
		}
	})
}

// Readers get the same from the files as from memory: with filters, details and logins, and after restarts with and
// without a snapshot.
func TestFilesGiveWhatMemoryGives(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := withFiles(t)
		cfg.Feed.Bytes = 1 << 20
		n := openNode(t, cfg)
		c := openClient(t, n, ann)
		fill(t, n, "/a", 100)
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/secret", Data: []byte("1"), ACL: private})
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/null", ACL: sdk.OpenACL(), Mode: sdk.ModeEphemeral})
		c.must(sdk.Op{Kind: sdk.OpMulti, Ops: []sdk.Op{set("/secret", "2"), set("/null", ""), set("/a", "open")}})
		c.must(sdk.Op{Kind: sdk.OpDelete, Path: "/null", Version: sdk.AnyVersion})
		c.must(sdk.Op{Kind: sdk.OpDelete, Path: "/secret", Version: sdk.AnyVersion})
		fill(t, n, "/b", 100)
		c.must(sdk.Op{Kind: sdk.OpSetACL, Path: "/a", ACL: private, Version: sdk.AnyVersion})
		fill(t, n, "/c", 100)
		c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/last", ACL: private})
		c.must(sdk.Op{Kind: sdk.OpDelete, Path: "/last", Version: sdk.AnyVersion})
		views := func() [][]sdk.Transaction {
			return [][]sdk.Transaction{
				mustReadAll(t, n, sdk.Following{}),
				mustReadAll(t, n, sdk.Following{Details: true}),
				mustReadAll(t, n, sdk.Following{Kinds: []sdk.ChangeKind{sdk.ACLChanged}}),
				mustReadAll(t, n, sdk.Following{Paths: []string{"/secret"}}),
				mustReadAll(t, n, sdk.Following{Details: true}, ann.Identities...),
				mustReadAll(t, n, sdk.Following{}, sdk.Identity{Scheme: "digest", ID: "ben:x"}),
			}
		}
		want := views()
		if sizes := []int{len(want[0]), len(want[2]), len(want[3]), len(want[5])}; !slices.Equal(sizes, []int{308, 1, 3, 204}) {
			t.Fatalf("from memory the readers get %v transactions", sizes)
		}
		cfg.Feed.Bytes = 4 << 10
		for _, start := range []string{"from the log", "from a snapshot"} {
			n = reopen(t, n, cfg)
			for i, got := range views() {
				if !reflect.DeepEqual(got, want[i]) {
					t.Errorf("after a start %s, reader %d gets other transactions: %d of %d", start, i, len(got), len(want[i]))
				}
			}
			saveSnapshot(t, n)
		}
		if floor := floorOf(t, n); floor != 0 {
			t.Errorf("the floor is %#x", floor)
		}
	})
}

// A member is away and gets the leader's snapshot. Its files continue if the snapshot's window reaches back to them.
func TestFilesAfterALeadersSnapshot(t *testing.T) {
	for missed, kept := range map[int]bool{20: true, 200: false} {
		simulate(t, func(t *testing.T) {
			cfg := Config{Feed: feed.Limits{Bytes: 32 << 10}, FeedDiskBytes: 1 << 20, SnapshotTrailing: 1}
			cfg.SegmentSize = 4 << 10 // the log gives out deleted entries of its last file
			c := openClusterWith(t, cfg)
			leader, followers := c.leader()
			away := followers[0]
			fill(t, c.nodes[leader], "/a", 150)
			c.agree()
			time.Sleep(time.Second) // raft catches up with what was applied early
			saveSnapshot(t, c.nodes[away])
			c.stop(away)
			fill(t, c.nodes[leader], "/b", missed)
			time.Sleep(time.Second)
			saveSnapshot(t, c.nodes[leader])
			cfg.ID, cfg.Dir, cfg.Members, cfg.PeerListener = c.list[away].ID, c.dirs[away], c.list, listenAt(t, c.list[away].Addr)
			c.nodes[away] = openNode(t, cfg)
			await(t, "the member has caught up", func() bool { return c.nodes[away].store.Zxid() == c.nodes[leader].store.Zxid() })
			fill(t, c.nodes[away], "/c", 150)
			if applied := c.nodes[away].Counts().Writes; applied >= int64(150+missed) {
				t.Fatalf("the member has got no snapshot: it has applied %d writes", applied)
			}
			floor := floorOf(t, c.nodes[away])
			if (floor == 0) != kept || c.nodes[away].Vitals().FeedHoles != 0 {
				t.Fatalf("after %d missed changes the floor is %#x", missed, floor)
			}
			c.agree()
			from := sdk.Following{From: floor}
			if got := mustReadAll(t, c.nodes[away], from); len(got) < 150 || !reflect.DeepEqual(got, mustReadAll(t, c.nodes[leader], from)) {
				t.Errorf("after %d missed changes the member has other changes than the leader", missed)
			}
		})
	}
}

// A reader with backpressure begins far behind the window. The writers continue at half of its pace, so it catches up.
func TestWritersShareWhatAReaderOfFilesReads(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const behind = 200
		n := openNode(t, Config{ID: "n1", Feed: feed.Limits{Bytes: 1 << 20}, FeedDiskBytes: 1 << 30})
		from := openClient(t, n, sdk.Login{}).must(create("/a", "")).Zxid
		flood(t, n, "/a", behind)
		changes, err := n.Follow(t.Context(), sdk.Following{From: from, Backpressure: true})
		must(t, err)
		defer changes.Close()
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() { flood(t, n, "/a", behind) })
		c, got := openClient(t, n, sdk.Login{}), make([]sdk.Transaction, 1)
		for version := int32(1); version <= 2*behind; version++ {
			if _, err := changes.Next(within(t), got); err != nil || got[0].Changes[0].Version != version {
				t.Fatalf("instead of version %d: %v", version, err)
			}
			time.Sleep(10 * time.Millisecond)
			written := c.must(sdk.Op{Kind: sdk.OpExists, Path: "/a"}).Result.Stat.Version - behind
			if version == behind*3/4 && (written < behind/4 || written > behind*3/4) {
				t.Errorf("while the reader took %d changes, the writer made %d", version, written)
			}
		}
	})
}

// BenchmarkFollowFiles measures a change that a reader gets from the files, after a restart.
func BenchmarkFollowFiles(b *testing.B) {
	const changes = 200_000
	cfg := Config{ID: "n1", Dir: b.TempDir(), Feed: feed.Limits{Bytes: 1 << 20}, FeedDiskBytes: 1 << 30}
	n, err := Open(cfg)
	for err == nil && n.leadership.NotServing() != nil {
		<-time.After(time.Millisecond)
	}
	s, _ := n.Open(b.Context(), sdk.Login{Timeout: time.Minute})
	caller, ops := sdk.NewCaller(s), make([]sdk.Op, 1000)
	for i := 0; i < changes && err == nil; i += len(ops) {
		for j := range ops {
			ops[j] = create(fmt.Sprint("/node-", i+j), strings.Repeat("x", 100))
		}
		_, err = caller.CallAll(b.Context(), ops...)
	}
	if err = errors.Join(err, n.log.log.(*replica.Log).Snapshot(), n.Close()); err == nil {
		n, err = Open(cfg)
	}
	if err != nil {
		b.Fatal(err)
	}
	defer n.Close()
	status, _ := n.Status(b.Context())
	for name, kinds := range map[string][]sdk.ChangeKind{"all": nil, "acl": {sdk.ACLChanged}} {
		b.Run(name, func(b *testing.B) {
			for got := make([]sdk.Transaction, 256); b.Loop(); {
				b.StopTimer()
				runtime.GC() // drops the pages of the last round
				b.StartTimer()
				reader, err := n.Follow(b.Context(), sdk.Following{Kinds: kinds})
				if err != nil {
					b.Fatal(err)
				}
				for count := 0; count == 0 || got[count-1].Zxid < status.Last; {
					if count, err = reader.Next(b.Context(), got); err != nil {
						b.Fatal(err)
					}
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N)/changes, "ns/change")
		})
	}
}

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

// blockDisk is a disk on which only the change log and the earlier revisions take space.
type blockDisk struct {
	*disktest.Disk
	size int64
}

func (d blockDisk) FreeBytes(dir string) (uint64, error) {
	return uint64(max(d.size-bytesIn(dir, "changes")-bytesIn(dir, "revisions"), 0)), nil
}

func bytesIn(dir, folder string) (sum int64) {
	entries, _ := os.ReadDir(filepath.Join(dir, folder))
	for _, e := range entries {
		if info, err := e.Info(); err == nil {
			sum += info.Size()
		}
	}
	return sum
}

// slowRevisions is a cipher that delays each block of the revisions until the change log has measured the disk again.
type slowRevisions struct{ testKeys }

func (c slowRevisions) Encrypt(plain, context []byte) ([]byte, error) {
	if bytes.HasPrefix(context, []byte("GREV")) {
		time.Sleep(2 * blockfiles.Interval)
	}
	return c.testKeys.Encrypt(plain, context)
}

// The settings let each folder take more than the disk has. Both end with a quarter of it, and all writes succeed.
func TestChangeLogAndRevisionsShareHalfOfTheDisk(t *testing.T) {
	simulate(t, func(t *testing.T) { checkSharedDisk(t, nil, 3*blockfiles.Interval) })
}

// The revisions fall behind by more than the disk has, and the change log measures the disk after each of their blocks.
func TestChangeLogKeepsItsShareWhileRevisionsWriteABacklog(t *testing.T) {
	simulate(t, func(t *testing.T) { checkSharedDisk(t, slowRevisions{testKeys{"a"}}, 300*blockfiles.Interval) })
}

// checkSharedDisk writes more than a small disk can hold, waits, and checks the sizes of both directories.
func checkSharedDisk(t *testing.T, cipher disk.Cipher, wait time.Duration) {
	const usable = 800_000
	cfg := smallPast(t)
	cfg.FeedDiskBytes, cfg.MinFree, cfg.Disk, cfg.Cipher = 1<<20, 1<<20, blockDisk{disktest.New(), 1<<20 + usable}, cipher
	m := newPastModel(t, openNode(t, cfg), 1)
	for range 300 {
		m.write(putData("/a", m.noise(4000)))
	}
	time.Sleep(wait)
	changes, revisions := bytesIn(cfg.Dir, "changes"), bytesIn(cfg.Dir, "revisions")
	if changes+revisions > usable/2 || min(changes, revisions) < usable/5 {
		t.Errorf("of %d bytes, the change log takes %d and the revisions %d", usable, changes, revisions)
	}
}

func (c *client) changedIs(request ChangedRequest, want func(ChangedReply) bool) {
	c.t.Helper()
	var reply ChangedReply
	text := c.must(sdk.Op{Kind: sdk.OpReconfig, Members: new(request.Reshape())}).Result.Data
	if err := json.Unmarshal(text, &reply); err != nil || !want(reply) {
		c.t.Errorf("%+v: %s", request, text)
	}
}

func tellsOnly(err error) func(ChangedReply) bool {
	return func(r ChangedReply) bool {
		return reflect.DeepEqual(r, ChangedReply{Error: err.Error(), Denied: err != context.DeadlineExceeded})
	}
}

func TestChangedNodesRevealsNoPrivateChange(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		owner, stranger := w.as("nora"), w.as("")
		w.root.must(create("/p", ""))
		private := createFor("nora", "/p/priv", "")
		owner.must(private)
		owner.must(createFor("nora", "/p/priv/child", ""))
		for _, op := range []sdk.Op{remove("/p/priv/child"), remove("/p/priv")} {
			request := ChangedRequest{Path: "/p", After: w.node.store.Zxid()}
			owner.must(op)
			stranger.changedIs(request, tellsOnly(errHiddenNodes))
			owner.changedIs(request, func(r ChangedReply) bool { return len(r.Nodes) == 1 })
		}

		owner.must(createFor("nora", "/p/kept", ""))
		request := ChangedRequest{Path: "/p", After: w.node.store.Zxid()}
		owner.must(setACLOf("/p/kept", private.ACL...))
		private.Mode = sdk.ModeEphemeral
		owner.must(private)
		owner.must(createFor("nora", "/elsewhere", ""))
		stranger.changedIs(request, func(r ChangedReply) bool { return r.Error == "" && !r.Ephemeral && r.ACLs == 0 })
		owner.changedIs(request, func(r ChangedReply) bool { return r.Ephemeral && r.ACLs == 1 })
	})
}

func TestChangedNodesRefusesAStrangerBeforeItsTurn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := openTeams(t)
		w.root.must(create("/p", ""))
		w.root.must(create("/open", ""))
		w.root.must(setACLOf("/p", sdk.ACL{Perms: sdk.PermWrite, Identity: sdk.Anyone}))
		w.node.feeds.searches.running <- struct{}{}
		for _, path := range []string{"/p", "/p/missing", "/apps/red"} {
			w.as("").changedIs(ChangedRequest{Path: path, Time: 1}, tellsOnly(errNoReader))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		reply := w.node.listChanged(ctx, sdk.Operator{}, ChangedRequest{Path: "/open", After: w.node.store.Zxid()})
		if !tellsOnly(context.DeadlineExceeded)(reply) {
			t.Errorf("beside another search: %+v", reply)
		}
	})
}

// countingKeys counts the blocks that are read from the files.
type countingKeys struct {
	testKeys
	reads *atomic.Int32
}

func (k countingKeys) Decrypt(encrypted, context []byte) ([]byte, error) {
	k.reads.Add(1)
	return k.testKeys.Decrypt(encrypted, context)
}

func TestListOfAQuietSubtreeReadsOnlyItsBlocks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg, reads := withFiles(t), new(atomic.Int32)
		cfg.Cipher = countingKeys{testKeys{"a"}, reads}
		n := openNode(t, cfg)
		fill(t, n, "/apps", 1)
		for i := range 2 {
			fill(t, n, fmt.Sprint("/apps/busy", i), 400)
			fill(t, n, []string{"/apps/quiet", "/apps/quiet/a"}[i], 1)
		}
		fill(t, n, "/apps/last", 400)
		readsOfList := func() int32 {
			runtime.GC() // readers share a page until then
			reads.Store(0)
			reply := n.listChanged(t.Context(), sdk.Operator{}, ChangedRequest{Path: "/apps/quiet", Transactions: 20})
			if len(reply.Transactions) != 2 || reply.More {
				t.Errorf("%+v", reply)
			}
			return reads.Load()
		}
		const atMost = 2 + 2 // its own blocks, and those that a collection takes away between two steps
		if got := readsOfList(); got > atMost {
			t.Errorf("the list reads %d blocks", got)
		}
		saveSnapshot(t, n)
		n = reopen(t, n, cfg)
		if first, second := readsOfList(), readsOfList(); first < 50 || second > atMost {
			t.Errorf("after a restart, the first list reads %d blocks, and the second %d", first, second)
		}
	})
}

func TestSearchSkipsOtherSubtreesInMemory(t *testing.T) {
	simulate(t, func(t *testing.T) {
		cfg := withFiles(t)
		cfg.Feed.Bytes = 1 << 20
		n := openNode(t, cfg)
		from := fill(t, n, "/busy", 600)
		c, seen := changedNodes{node: n, request: ChangedRequest{Path: "/quiet", After: from}}, 0
		n.store.View(c.locate)
		must(t, c.search(t.Context(), func(*fsm.State, sdk.Transaction, aclFinder) error { seen++; return nil }))
		if seen > 100 { // the writer waits for four blocks
			t.Errorf("the search looks at %d transactions", seen)
		}
	})
}

func TestPartiesAlternateInSearches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns, order := newSearchTurns(), make(chan string, 5)
		for _, party := range []string{"red", "red", "red", "blue", "gone"} {
			go func() {
				patience := map[string]time.Duration{"red": time.Hour, "blue": time.Hour, "gone": time.Millisecond}[party]
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				defer cancel()
				err := turns.run(ctx, party, func(context.Context) error { time.Sleep(time.Second); return nil })
				if errors.Is(err, context.DeadlineExceeded) != (party == "gone") {
					t.Errorf("%s: %v", party, err)
				}
				order <- party
			}()
			synctest.Wait()
		}
		began := time.Now()
		got := []string{<-order, <-order, <-order, <-order, <-order}
		if !slices.Equal(got, []string{"gone", "red", "blue", "red", "red"}) || time.Since(began) != 4*time.Second || len(turns.queues) > 0 {
			t.Errorf("%v after %v, with %d queues left", got, time.Since(began), len(turns.queues))
		}
	})
}

// Release 0.7.0 reads the request as this test does. It logs and counts a request that it cannot read.
func TestChangedRequestIsHarmlessToTheLastRelease(t *testing.T) {
	request := ChangedRequest{Path: "/p", After: 7}
	var seen ReadinessRequest
	text, known := strings.CutPrefix(request.Reshape().Members, "ready=")
	if err := json.Unmarshal([]byte(text), &seen); !known || err != nil || len(seen.Rules) > 0 {
		t.Errorf("%s: %+v, %v", text, seen, err)
	}
	if got := control.Decode(new(request.Reshape())); got != request {
		t.Errorf("this release reads %+v", got)
	}
}
