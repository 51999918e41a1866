package store

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// A byte changes in each kind of file of a standalone server that has stopped or was killed. A block has 12 messages.
func TestChangedByte(t *testing.T) {
	tests := []struct {
		file            string
		at              int
		stopped, killed state
	}{
		{"msgs/1.blk", 100, state{0, 0}, state{0, 0}},
		{"msgs/2.blk", 3000, state{13, 13}, state{13, 13}},
		{"msgs/3.blk", -100, state{29, taken}, state{29, taken}},
		{"msgs/2.key", 20, whole, state{12, 12}},
		{"msgs/index.db", 5, whole, whole},
		{"meta.inf", 20, whole, whole},
		{"meta.sum", 3, whole, whole},
		{"meta.key", 20, whole, whole},
		{"obs/mine/o.dat", 0, whole, state{total, 0}},
		{"obs/mine/meta.sum", 3, whole, whole},
		{"obs/mine/meta.inf", 20, whole, state{total, -1}},
		{"obs/mine/meta.key", 20, whole, state{total, -1}},
	}
	for _, key := range []string{"", "a"} {
		keys, original := Keys{Current: key}, newFolder(t, key)
		for _, test := range tests {
			for _, stopped := range []bool{true, false} {
				if key == "" && strings.HasSuffix(test.file, ".key") {
					continue
				}
				t.Run(fmt.Sprintf("%s key=%s stopped=%v", test.file, key, stopped), func(t *testing.T) {
					f, want := folder{t, original.dir}.copy(), test.killed
					if stopped {
						want = test.stopped
						check(t, f.store(keys).KeepSpares())
					}
					flip(t, f.file(test.file), test.at, 1)
					if n := f.prepare(keys); n != 1 && (stopped || test.file != "msgs/index.db") { // a kill can tear the index
						t.Errorf("%d files were damaged, want 1", n)
					}
					if got := f.read(key); got != want {
						t.Errorf("the server finds %+v, want %+v", got, want)
					}
					if n := f.prepare(keys); n != 0 {
						t.Errorf("%d files are still damaged", n)
					}
				})
			}
		}
	}
}

// Without a key, the place of a consumer has no checksum.
func TestConsumerDoesNotJumpAhead(t *testing.T) {
	original := newFolder(t, "")
	for _, stopped := range []bool{true, false} {
		f := original.copy()
		if stopped {
			check(t, f.store(Keys{}).KeepSpares())
		}
		flip(t, f.file("obs/mine/o.dat"), 5, 8)
		if got := f.read(""); got.place != taken+8 {
			t.Errorf("without a repair the server finds %+v, want the place %d", got, taken+8)
		}
		if n, got := f.prepare(Keys{}), f.read(""); stopped && n != 1 || got != whole {
			t.Errorf("stopped=%v: %d files were damaged, and the server finds %+v", stopped, n, got)
		}
	}
}

func TestSignerKeyIsRestored(t *testing.T) {
	f := folder{t, t.TempDir()}
	key := f.store(Keys{}).config.SignerKey
	check(t, os.WriteFile(key, []byte("key"), 0o600))
	f.prepare(Keys{})
	want := f.files()
	for _, file := range []string{key, key + ".spare"} {
		flip(t, file, -1, 1)
		if n := f.prepare(Keys{}); n != 1 || !maps.Equal(f.files(), want) {
			t.Errorf("%s: %d files were damaged, and the folder has %q", file, n, f.files())
		}
	}
}

// A release that knows nothing of spare copies runs in between, and the consumer moves on.
func TestSparesAreNeverOutdated(t *testing.T) {
	f := newFolder(t, "")
	check(t, f.store(Keys{}).KeepSpares())
	f.serve("", func(js jetstream.JetStream) {
		consumer, err := js.Consumer(patient(t), "S", "mine")
		check(t, err)
		msg, err := consumer.Next(jetstream.FetchContext(patient(t)))
		check(t, err)
		check(t, msg.DoubleAck(patient(t)))
	})
	if n, got := f.prepare(Keys{}), f.read(""); n != 0 || got.place != taken+1 {
		t.Errorf("%d files were damaged, and the server finds %+v", n, got)
	}
}

// Each bit around the data of a record counts as damage, also in the last record and outside the checksum.
func TestEveryBitOfARecord(t *testing.T) {
	f := newFolder(t, "")
	last := block{asset: asset{name: "S", dir: f.file("")}, dir: f.file("msgs"), number: 3}
	intact, err := os.ReadFile(last.file())
	check(t, err)
	length := claimedLength(intact)
	for _, start := range []int{0, len(intact) - length} {
		for at := -sumBytes; at < 80; at++ {
			for bit := range 8 {
				place := start + (at+length)%length
				flip(t, last.file(), place, 1<<bit)
				if s, err := last.scan(Keys{}); err != nil || s.good != start || s.torn {
					t.Fatalf("bit %d of byte %d: %+v, %v; want damage at %d", bit, place, s, err, start)
				}
				flip(t, last.file(), place, 1<<bit)
			}
		}
	}
}

// A torn write at the end of the last block is no damage.
func TestTornWrite(t *testing.T) {
	original := newFolder(t, "a")
	block, err := os.ReadFile(original.file("msgs/3.blk"))
	check(t, err)
	for _, test := range []struct {
		file     string
		content  []byte
		messages uint64
	}{
		{"msgs/3.blk", block[:len(block)-100], total - 1},
		{"msgs/3.blk", append(block[:len(block)-100:len(block)-100], make([]byte, 4096)...), total - 1},
		{"msgs/3.key", nil, 24},
	} {
		f := original.copy()
		check(t, os.WriteFile(f.file(test.file), test.content, 0o600))
		check(t, os.Remove(f.file("msgs/index.db")))
		if n, got := f.prepare(Keys{Current: "a"}), f.read("a"); n != 0 || got != (state{test.messages, taken}) {
			t.Errorf("%s with %d bytes: %d files were damaged, and the server finds %+v", test.file, len(test.content), n, got)
		}
	}
}

func TestScrub(t *testing.T) {
	original := newFolder(t, "a")
	for file, want := range map[string]error{"msgs/1.blk": ErrSkippable, "msgs/2.key": ErrSkippable, "obs/mine/o.dat": ErrDamaged} {
		f := original.copy()
		synctest.Test(t, func(t *testing.T) {
			s := f.store(Keys{Current: "a"})
			s.config.ScrubPause = ScrubPause
			result := make(chan error, 1)
			go func() { result <- s.Scrub(t.Context()) }()
			if time.Sleep(time.Minute); len(result) > 0 {
				t.Fatalf("without damage: %v", <-result)
			}
			flip(t, f.file(file), 20, 1)
			if time.Sleep(time.Minute); len(result) == 0 {
				t.Fatalf("%s: the scrub finds nothing", file)
			}
			if err := <-result; errors.Unwrap(err) != want || !strings.HasSuffix(err.Error(), f.file(file)) {
				t.Errorf("%s: %v, want %v", file, err, want)
			}
		})
	}
}

func TestScrubKeepsItsRateWithFewWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pace, began, wakeups := new(Store).pacer(t.Context()), time.Now(), map[time.Duration]bool{}
		for range 1024 {
			check(t, pace(scrubRate/1024))
			wakeups[time.Since(began)] = true
		}
		if took := time.Since(began); took < time.Second-minScrubWait || took > time.Second || len(wakeups) > 20 {
			t.Errorf("the blocks of one second took %v, with %d wakeups", took, len(wakeups))
		}
	})
}
