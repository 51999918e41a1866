package changelog

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/core/state/fsm"
	"github.com/grove-coordination/grove/core/state/store"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// member has a log and the state that it follows.
type member struct {
	*Log
	t       testing.TB
	dataDir string
	logged  bytes.Buffer
}

// start runs a log behind a window of 8 KiB, which retains so many bytes more.
func start(t testing.TB, cfg Config, retained int64, beforeIO func()) *member {
	return startOn(t, blockfiles.Config{}, cfg, retained, beforeIO)
}

// startOn works like start with the settings of a disk.
func startOn(t testing.TB, on blockfiles.Config, cfg Config, retained int64, beforeIO func()) *member {
	m := &member{t: t, dataDir: t.TempDir()}
	cfg.Logger = slog.New(slog.NewTextHandler(&m.logged, nil))
	on.Dir, on.Logger = m.dataDir, cfg.Logger
	cfg.Disk, cfg.Store, cfg.Now = blockfiles.NewDisk(on), store.New(feed.Limits{Bytes: 8 << 10}), time.Now
	cfg.Retain = func(w *feed.Window) { w.Retain(m.Needs(w, math.MaxInt64), retained) }
	m.Log = New(cfg)
	m.beforeIO = beforeIO
	go m.Run(t.Context())
	t.Cleanup(func() { <-m.stopped })
	return m
}

// batch changes the window like one call of Apply.
func (m *member) batch(change func(*feed.Window)) {
	m.cfg.Store.Update(func(s *fsm.Machine) {
		m.cfg.Retain(s.Feed)
		change(s.Feed)
		m.AfterBatch(s.Feed)
	})
}

func appendChange(w *feed.Window, size int) {
	data := make([]byte, size)
	_, _ = rand.Read(data)
	w.Append(sdk.Transaction{Zxid: w.Last() + 1, Time: time.Now().UnixMilli(), Changes: []sdk.Change{{Kind: sdk.Changed, Path: "/a", Data: data}}})
}

// write appends changes that count 1,000 bytes each, and lets the writer work after each.
func (m *member) write(count int) {
	for range count {
		m.batch(func(w *feed.Window) { appendChange(w, 1000-changeOverhead-len("/a")) })
		synctest.Wait()
	}
}

// reach reads all from the floor on, and returns the floor and the last zxid. No zxid between them may be missing.
func (m *member) reach() (floor, last int64) {
	m.t.Helper()
	synctest.Wait()
	m.cfg.Store.View(func(s *fsm.State) {
		floor = m.Floor(s)
		got := make([]sdk.Transaction, 1)
		for last = floor; last < s.Feed.Last(); last++ {
			if place := m.Find(s.Feed, last, nil); !place.Found() {
				s.Feed.Continue(last, got)
			} else if page, _ := m.Read(m.t.Context(), place); page != nil {
				page.After(last, got)
			}
			if got[0].Zxid != last+1 {
				m.t.Fatalf("zxid %d follows %d", got[0].Zxid, last)
			}
		}
	})
	return floor, last
}

// onDisk returns the bytes of all files.
func (m *member) onDisk() (sum int64) {
	paths, _ := listFiles(m.folder.Path)
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			sum += info.Size()
		}
	}
	return sum
}

func TestFilesReachAsFarAsTheLimitAndLittleFurther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{Bytes: 200_000}, 1<<20, nil)
		m.write(200)
		for range 10 {
			m.write(37)
			if floor, last := m.reach(); last-floor < 200 || last-floor > 250 || m.onDisk() > 225_000 {
				t.Fatalf("the log has %d changes, and %d bytes on disk", last-floor, m.onDisk())
			}
		}
	})
}

func TestTimeLeadsToAZxidWithoutARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{Bytes: 200_000}, 1<<20, nil)
		began := time.Now()
		for range 150 { // the zxid is the number of seconds
			time.Sleep(time.Second)
			m.write(1)
		}
		m.cfg.Store.View(func(s *fsm.State) {
			for second := range int64(151) {
				least := second
				if second <= s.Feed.Floor() {
					least -= 25 // a block is no larger than a file
				}
				if got := m.ZxidBefore(s.Feed, began.UnixMilli()+second*1000); got < least || got > second {
					t.Errorf("second %d leads to zxid %d", second, got)
				}
			}
		})
	})
}

func TestOldChangesGoWithoutAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{Bytes: 1 << 30, Age: 16 * time.Minute}, 1<<20, nil)
		m.write(50)
		time.Sleep(10 * time.Minute)
		m.write(50)
		time.Sleep(5 * time.Minute)
		if floor, _ := m.reach(); floor != 0 {
			t.Fatalf("after 15 minutes the floor is %d", floor)
		}
		time.Sleep(2 * time.Minute)
		if floor, _ := m.reach(); floor != 50 {
			t.Fatalf("after 17 minutes the floor is %d", floor)
		}
		if time.Sleep(10 * time.Minute); m.onDisk() != 0 {
			t.Errorf("%d bytes are left", m.onDisk())
		}
	})
}

// smallDisk tells the free space of a disk that has only the files.
type smallDisk struct {
	disk.FileSystem
	size   atomic.Int64
	member atomic.Pointer[member]
}

func (d *smallDisk) FreeBytes(string) (uint64, error) {
	return uint64(max(d.size.Load()-d.member.Load().onDisk(), 0)), nil
}

func TestFilesGiveWayBeforeTheDiskIsShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		small := new(smallDisk)
		m := startOn(t, blockfiles.Config{MinFree: 1_000_000, Disk: small}, Config{Bytes: 1 << 20}, 1<<20, nil)
		small.member.Store(m)
		for _, step := range []struct{ size, least, most int64 }{{1_400_000, 150_000, 201_000}, {900_000, 0, 0}, {2_000_000, 250_000, 501_000}} {
			small.size.Store(step.size)
			time.Sleep(2 * blockfiles.Interval)
			before := m.onDisk()
			m.write(300)
			if m.reach(); max(before, m.onDisk()) > step.most || m.onDisk() < step.least {
				t.Errorf("of a disk of %d bytes the files take %d, and after more writes %d", step.size, before, m.onDisk())
			}
		}
		if health := m.Health(); health.Holes != 0 || strings.Count(m.logged.String(), "to leave room") != 1 {
			t.Errorf("%+v, and the log says: %s", health, &m.logged)
		}
	})
}

// The disk shrinks until the files, with their heads, take one byte more than their half.
func TestHeadsOfFilesCountTowardTheShareOfTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const minFree = 1_000_000
		small := new(smallDisk)
		small.size.Store(10 * minFree)
		m := startOn(t, blockfiles.Config{MinFree: minFree, Disk: small}, Config{Bytes: 1 << 20}, 1<<20, nil)
		small.member.Store(m)
		m.write(300)
		sleep.For(t.Context(), 2*blockfiles.Interval)
		room := m.onDisk() - 1
		small.size.Store(minFree + 2*room)
		sleep.For(t.Context(), 2*blockfiles.Interval)
		if m.onDisk() > room || m.onDisk() == 0 {
			t.Errorf("the files take %d bytes of %d", m.onDisk(), room)
		}
	})
}

// The window covers a short hang. A long one makes a hole, which is reported at once, and the files begin again.
func TestHangingDiskStopsNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hang atomic.Int64
		m := start(t, Config{Bytes: 1 << 20}, 100_000, func() { time.Sleep(time.Duration(hang.Swap(0))) })
		m.write(50)
		hang.Store(int64(time.Second))
		m.write(60)
		time.Sleep(time.Second)
		if floor, _ := m.reach(); floor != 0 || m.logged.Len() > 0 {
			t.Fatalf("after a short hang the floor is %d: %s", floor, &m.logged)
		}

		hang.Store(int64(time.Minute))
		m.write(200)
		time.Sleep(blockfiles.HangsAfter)
		floor, _ := m.reach()
		if health := m.Health(); floor < 200 || health.Holes != 1 || health.Failure == "" || !strings.Contains(m.logged.String(), "in time") {
			t.Fatalf("during a long hang the floor is %d: %+v, %s", floor, health, &m.logged)
		}
		began := time.Now()
		m.cfg.Store.View(func(s *fsm.State) { m.Capture(s.Feed) })
		if m.Sync(); time.Since(began) > 0 {
			t.Errorf("a snapshot has waited for %v", time.Since(began))
		}

		time.Sleep(time.Minute)
		m.write(200)
		if now, _ := m.reach(); now != floor || m.Health().Failure != "" || Verify(m.dataDir, nil, math.MaxInt64) != nil {
			t.Errorf("after the hang the floor is %d and was %d: %+v, %v", now, floor, m.Health(), Verify(m.dataDir, nil, math.MaxInt64))
		}
	})
}

func TestFailedWriteIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{Bytes: 1 << 20}, 1<<20, nil)
		if err := os.WriteFile(m.folder.Path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if m.write(100); m.Health().Failure == "" {
			t.Fatal("a file has the name of the folder, and nothing fails")
		}
		_ = os.Remove(m.folder.Path)
		time.Sleep(2 * blockfiles.Interval)
		if floor, _ := m.reach(); floor != 0 || m.Health().Failure != "" || m.onDisk() == 0 {
			t.Errorf("the floor is %d: %+v", floor, m.Health())
		}
	})
}

// One batch has a transaction that is larger than all that the window retains, between small ones.
func TestHugeTransactionMakesNoHole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{Bytes: 1 << 30}, 10<<20, nil)
		m.batch(func(w *feed.Window) {
			for _, size := range []int{10, 10, 12 << 20, 10, 9 << 10, 10} {
				appendChange(w, size)
			}
		})
		if floor, last := m.reach(); floor != 0 || last != 6 {
			t.Errorf("the log has the zxids after %d, up to %d", floor, last)
		}
	})
}

// No reader gets what lies before a restore, or before an epoch that the window has forgotten.
func TestFilesEndWhereTheStateForgets(t *testing.T) {
	for name, forget := range map[string]func(*feed.Window){
		"a restore": func(w *feed.Window) { w.Forget(1000) },
		"many epochs": func(w *feed.Window) {
			for i := range int64(300) {
				w.BeginEpoch(100+2*i, 101+2*i)
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := start(t, Config{Bytes: 1 << 20}, 1<<20, nil)
			m.write(100)
			m.batch(forget)
			floor := store.Get(m.cfg.Store, m.Floor)
			if synctest.Wait(); floor < 100 || m.onDisk() > 0 || m.Health().Holes > 0 {
				t.Errorf("after %s the floor is %d, and %d bytes are on disk: %+v", name, floor, m.onDisk(), m.Health())
			}
		})
	}
}

// A zxid that a forgotten epoch has left out could be of a replaced history, so the log begins after it.
func TestFloorPassesForgottenEpochs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := start(t, Config{Bytes: 1 << 20}, 1<<20, nil)
		for range 300 {
			m.batch(func(w *feed.Window) {
				w.BeginEpoch(w.Last(), w.Last()+10)
				w.Append(sdk.Transaction{Zxid: w.Last() + 11, Changes: []sdk.Change{{Kind: sdk.Created, Path: "/a"}}})
			})
			synctest.Wait()
		}
		if floor := store.Get(m.cfg.Store, m.Floor); floor != (300-256)*11 {
			t.Errorf("the floor is %d", floor)
		}
	})
}

// varied has a transaction with every field.
var varied = []sdk.Transaction{
	{Zxid: 1 << 50, Time: 5, Session: math.MinInt64, Writer: &sdk.Writer{Users: []string{"digest:ann", "super"}, Address: "::1"}, Changes: []sdk.Change{
		{Kind: sdk.Created, Path: "/a", Data: []byte{}, Owner: -7, Private: true},
		{Kind: sdk.Changed, Path: "/b", Data: []byte("x"), Version: -1, Previous: &sdk.Previous{}, Counted: &sdk.Counted{
			Revision: 1, Before: sdk.Value{Revisions: sdk.Revisions{Created: 2, Modified: 3, Writes: 4}, Lease: 5},
			After: sdk.Value{Revisions: sdk.Revisions{Created: 6, Modified: 7, Writes: 8}, Lease: -9},
		}},
		{Kind: sdk.ACLChanged, Path: "/c", Private: true},
	}},
	{Zxid: 1<<50 + 1, Time: 4, Session: math.MaxInt64, Writer: &sdk.Writer{}, Changes: []sdk.Change{
		{Kind: sdk.Deleted, Path: "/a", Private: true, Previous: &sdk.Previous{Data: []byte{}}},
	}, Note: &sdk.Note{Message: "too slow", Marker: sdk.MarkRevert, Reverts: 9, BackTo: 7}},
}

func encodeVaried() (header, []byte) { return encodeLikeVaried(varied) }

func encodeLikeVaried(transactions []sdk.Transaction) (header, []byte) {
	var e encoder
	for i, acls := 0, [][]sdk.ACL{sdk.OpenACL(), nil, sdk.OpenACL()}; i < len(transactions); i++ {
		acls = e.add(&transactions[i], acls)
	}
	return e.finish(), e.content
}

func TestBlockKeepsEveryField(t *testing.T) {
	head, content := encodeVaried()
	page, err := decode(&head, content)
	if err != nil || !reflect.DeepEqual(page.transactions, varied) {
		t.Fatalf("%+v, %v", page, err)
	}
	if acls := [][]sdk.ACL{page.ACL(1<<50, 0), page.ACL(1<<50, 2), page.ACL(1<<50+1, 0)}; !reflect.DeepEqual(acls, [][]sdk.ACL{sdk.OpenACL(), nil, sdk.OpenACL()}) {
		t.Errorf("the ACLs are %v", acls)
	}
	if fields := reflect.TypeFor[sdk.Change]().NumField() + reflect.TypeFor[sdk.Transaction]().NumField(); fields != 15 {
		t.Errorf("a change and a transaction have %d fields: store the new one", fields)
	}
}

func TestEveryChangedByteIsFound(t *testing.T) {
	dir := t.TempDir()
	head, content := encodeVaried()
	f := newFile(dir+"/"+Folder, 0, "")
	compressed, _ := blockfiles.Compress(nil, content)
	whole := sealFile(t, head, compressed, nil)
	_ = os.Mkdir(dir+"/"+Folder, 0o700)
	verify := func(data []byte) error {
		return errors.Join(os.WriteFile(f.path, data, 0o600), Verify(dir, nil, math.MaxInt64))
	}
	for i := range whole {
		changed := bytes.Clone(whole)
		changed[i] ^= 4
		if err := verify(changed); !errors.Is(err, disk.ErrDamaged) {
			t.Errorf("with another byte %d: %v", i, err)
		}
	}
	for _, length := range []int{0, int(f.headSize()), int(f.headSize()) + 9, len(whole) - 1, len(whole)} {
		if err := verify(whole[:length]); err != nil {
			t.Errorf("a crash has left %d bytes: %v", length, err)
		}
	}
}

func FuzzDecode(f *testing.F) {
	head, content := encodeVaried()
	f.Add(content, head.transactions, head.changes)
	f.Fuzz(func(_ *testing.T, content []byte, transactions, changes uint32) {
		_, _ = decode(&header{last: head.last, transactions: transactions, changes: changes}, content)
	})
}

// BenchmarkWrite measures a change in the window and in the files.
func BenchmarkWrite(b *testing.B) {
	m := start(b, Config{Bytes: 1 << 30}, 1<<30, nil)
	data := bytes.Repeat([]byte("x"), 100)
	for i := 0; b.Loop(); i++ {
		m.batch(func(w *feed.Window) {
			w.Append(sdk.Transaction{Zxid: w.Last() + 1, Changes: []sdk.Change{{Kind: sdk.Created, Path: fmt.Sprint("/load/node-", i), Data: data}}})
		})
	}
	m.cfg.Store.View(func(s *fsm.State) { m.Capture(s.Feed) })
	m.Sync()
	b.ReportMetric(float64(m.onDisk())/float64(b.N), "bytes/change")
}

// BenchmarkDecode measures a block of 1,000 changes.
func BenchmarkDecode(b *testing.B) {
	var e encoder
	for i := range int64(1000) {
		change := sdk.Change{Kind: sdk.Created, Path: fmt.Sprint("/load/node-", i), Data: make([]byte, 100)}
		e.add(&sdk.Transaction{Zxid: i + 1, Time: 1000 * i, Changes: []sdk.Change{change}}, nil)
	}
	head := e.finish()
	for b.Loop() {
		if _, err := decode(&head, e.content); err != nil {
			b.Fatal(err)
		}
	}
}
