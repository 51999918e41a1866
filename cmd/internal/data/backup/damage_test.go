package backup

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/offline"
	"github.com/grove-coordination/grove/cmd/internal/data/storage"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// followOnce follows a source until the folder has a new base, and then while /a gets three values. It returns their zxids.
func followOnce(t *testing.T, s *source, cfg Following) (zxids []int64) {
	t.Helper()
	f := follow(t, s, cfg)
	await(t, "there is a base", func() bool { return f.noted("is complete") > 0 })
	for _, data := range []string{"one", "two", "last"} {
		zxid := s.write(data)
		await(t, "the change is there", func() bool {
			_, err := dataAt(cfg.Dir, zxid)
			return err == nil
		})
		zxids = append(zxids, zxid)
	}
	f.end()
	return zxids
}

// edit replaces the content of a file.
func edit(t *testing.T, name string, change func([]byte) []byte) {
	t.Helper()
	content, err := os.ReadFile(name)
	if err == nil {
		err = os.WriteFile(name, change(content), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func cutEnd(b []byte) []byte  { return b[:len(b)-3] }
func flipEnd(b []byte) []byte { b[len(b)-1] ^= 1; return b }

// secondBlock returns the offset of the first block with entries in a file of changes.
func secondBlock(b []byte) int { return 12 + 8 + int(binary.BigEndian.Uint32(b[12:])) }

func copyFolder(t *testing.T, dir string) string {
	t.Helper()
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	return copied
}

// twoBases returns a folder with two bases and no gap, and the zxids of the writes behind the second. The first base is
// damaged while the command starts again, which makes it save the second.
func twoBases(t *testing.T, s *source) (dir string, zxids []int64) {
	t.Helper()
	cfg := Following{Dir: t.TempDir(), MaxSize: 1 << 30, Keep: 5}
	followOnce(t, s, cfg)
	edit(t, offline.BaseName(cfg.Dir, 1), flipEnd)
	zxids = followOnce(t, s, cfg)
	edit(t, offline.BaseName(cfg.Dir, 1), flipEnd)
	return cfg.Dir, zxids
}

// After any damage, a restore has the newest state, or says that it has not. Verify names the damage.
func TestRestoreWithDamage(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		whole, zxids := twoBases(t, openSource(t, core.Config{Dir: t.TempDir()}))
		wrongLength := func(b []byte) []byte { b[secondBlock(b)] = 0x7f; return b }
		nothing := func([]byte) []byte { return nil }
		type edits map[string]func([]byte) []byte // nil deletes the file
		for _, test := range []struct {
			edits          edits
			warns, refuses string // restore
			verified       bool
		}{
			{verified: true},
			{edits: edits{"base-000002.grove": cutEnd}, warns: "base-000001.grove and the changes since are used instead"},
			{edits: edits{"base-000002.grove": nothing}, warns: "base-000002.grove: the file is damaged"},
			{edits: edits{"base-000001.grove": cutEnd, "changes-000001": wrongLength}},
			{edits: edits{"base-000002.grove": cutEnd, "base-000001.grove": cutEnd}, refuses: "base-000001.grove: the file is damaged"},
			{edits: edits{"base-000002.grove": cutEnd, "changes-000001": cutEnd}, refuses: "do not reach it; --until 0x"},
			{edits: edits{"base-000002.grove": cutEnd, "changes-000002": nil}, refuses: "do not reach it; --until 0x"},
			{edits: edits{"base-000002.grove": nil, "changes-000001": nil}, refuses: "later changes are lost"},
			{edits: edits{"base-000002.grove": nil, "changes-000001": cutEnd}, refuses: "later changes are lost"},
			{edits: edits{"changes-000002": wrongLength}, refuses: "the length of a block is wrong; --until 0x"},
			{edits: edits{"changes-000002": nothing}, refuses: "changes-000002: the file is damaged"},
			{edits: edits{"changes-000002": nil}, refuses: "changes-000002 is missing; --until 0x"},
			{edits: edits{"changes-000002": flipEnd}, warns: "the checksum of the last block does not match"},
			{edits: edits{"changes-000002": cutEnd}, warns: "the last block is not complete", verified: true},
		} {
			dir := copyFolder(t, whole)
			for name, change := range test.edits {
				if change != nil {
					edit(t, dir+"/"+name, change)
				} else if err := os.Remove(dir + "/" + name); err != nil {
					t.Fatal(err)
				}
			}
			_, reached, err := offline.Source{Name: dir}.StateAt(offline.Moment{})
			warnings := strings.Join(reached.Warnings, "\n")
			_, lacksEnd := test.edits["changes-000002"]
			switch {
			case test.refuses != "":
				if !offline.IsDamage(err) || !strings.Contains(err.Error(), test.refuses) {
					t.Errorf("%v: %v, want %q", test.edits, err, test.refuses)
				}
			case err != nil || !strings.Contains(warnings, test.warns) || test.warns == "" && warnings != "":
				t.Errorf("%v: %v, %q, want the warning %q", test.edits, err, warnings, test.warns)
			case !lacksEnd && reached.Zxid < zxids[2]:
				t.Errorf("%v: the state is of zxid %#x, before %#x", test.edits, reached.Zxid, zxids[2])
			}
			if report, err := (offline.Source{Name: dir}).InspectSeries(); err != nil || offline.IsDamage(report.Whole()) == test.verified {
				t.Errorf("%v: verify says %v, %v", test.edits, report.Whole(), err)
			}
		}

		// The state before the damage can be restored by the zxid that the error names.
		edit(t, offline.ChangesName(whole, 2), wrongLength)
		_, reached, _ := offline.Source{Name: whole}.StateAt(offline.Moment{})
		if _, err := dataAt(whole, reached.Zxid); err != nil {
			t.Error(err)
		}
	})
}

// The command deletes neither a base whose changes are lost, nor the base that replaces a damaged one.
func TestFollowKeepsWhatDamageMakesNecessary(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openSource(t, core.Config{Dir: t.TempDir()})
		whole, _ := twoBases(t, s)
		for name, damage := range map[string]func(dir string){
			"the changes are lost": func(dir string) { _ = os.Remove(offline.ChangesName(dir, 2)) },
			"the base is damaged":  func(dir string) { edit(t, offline.BaseName(dir, 2), cutEnd) },
		} {
			dir := copyFolder(t, whole)
			damage(dir)
			followOnce(t, s, Following{Dir: dir, MaxSize: 1 << 30, Keep: 2})
			want := map[string]string{"the changes are lost": "[2 3]", "the base is damaged": "[1 2 3]"}[name]
			if bases, _, err := offline.Series(storage.Store{}, dir); err != nil || fmt.Sprint(bases) != want {
				t.Errorf("%s: the bases are %v, want %s, %v", name, bases, want, err)
			}
		}
	})
}

// A folder covers the time in which the command ran, also on a quiet cluster, and no other time.
func TestRestoreOnlyCoveredMoments(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		const margin = 200 * time.Millisecond // the time of a state may differ by 100 ms from that of its entry
		open := func() *source {
			s := openSource(t, core.Config{Dir: t.TempDir()})
			await(t, "zxids grow with the time", func() bool { return s.write("begin") > 1<<40 })
			return s
		}
		first, cfg := open(), Following{Dir: t.TempDir(), MaxSize: 1 << 30, Keep: 5}
		restore := func(until offline.Moment) (offline.Reached, string) {
			_, reached, err := offline.Source{Name: cfg.Dir}.StateAt(until)
			return reached, fmt.Sprint(err)
		}
		later := func() time.Time {
			at := time.Now().Add(margin)
			await(t, "the moment has passed", func() bool { return time.Since(at) > margin })
			return at
		}
		before := later()
		f := follow(t, first, cfg)
		await(t, "there is a base", func() bool { return f.noted("is complete") > 0 })
		written := first.write("monday")
		quiet := offline.Moment{Time: time.Now().Add(margin)}
		await(t, "the folder covers a moment after the last write", func() bool {
			reached, err := restore(quiet)
			return err == "<nil>" && reached.Zxid >= written
		})
		f.end()
		missed, gap := first.write("tuesday")+100, later()
		followOnce(t, open(), cfg)

		for want, moments := range map[string][]offline.Moment{
			"<nil>":        {quiet, {Zxid: written}},
			"goes back to": {{Time: before}, {Zxid: 1}},
			"has a gap":    {{Time: gap}, {Zxid: missed}},
			"ends at":      {{Time: time.Now().Add(time.Hour)}, {Zxid: 1 << 62}},
		} {
			for _, moment := range moments {
				if _, err := restore(moment); !strings.Contains(err, want) {
					t.Errorf("%+v: %s, want %q", moment, err, want)
				}
			}
		}
		report, err := (offline.Source{Name: cfg.Dir}).InspectSeries()
		if err != nil || len(report.Spans) != 2 || report.Spans[0].Changes > 10 {
			t.Fatalf("%+v, %v", report, err)
		}
		for _, span := range report.Spans {
			for _, at := range []time.Time{span.From, span.To} {
				if _, err := restore(offline.Moment{Time: at}); err != "<nil>" {
					t.Errorf("verify promises %v: %s", at, err)
				}
			}
		}
	})
}

// The command fetches the last changes when it is ended. It fails if it has no base yet, or if its folder is deleted.
func TestFollowEnds(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := openSource(t, core.Config{Dir: t.TempDir()})
		cfg := Following{Dir: t.TempDir(), MaxSize: 1 << 30, Connect: s.connect, Note: t.Logf}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		if err := Follow(ended, cfg); !errors.Is(err, ErrServer) {
			t.Errorf("without a base: %v", err)
		}
		followOnce(t, s, cfg)
		last := s.write("after the last question")
		cfg.Connect = func(ctx context.Context, body func(Server) error) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return s.connect(context.WithoutCancel(ctx), func(server Server) error { // a busy machine may need longer
				return body(func(_ context.Context, r core.BackupRequest) (core.BackupReply, error) { return server(t.Context(), r) })
			})
		}
		err := Follow(ended, cfg)
		if _, missing := dataAt(cfg.Dir, last); err != nil || missing != nil {
			t.Errorf("%v, %v", err, missing)
		}

		cfg.Connect = func(ctx context.Context, body func(Server) error) error {
			return errors.Join(os.Remove(offline.ChangesName(cfg.Dir, 1)), s.connect(ctx, body))
		}
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		if err := Follow(ctx, cfg); !errors.Is(err, os.ErrNotExist) || ctx.Err() != nil {
			t.Errorf("with a deleted file: %v", err)
		}
	})
}

// A connection that ends in the middle of the data leaves nothing in a pipe that a reader accepts.
func TestBrokenBackupInPipe(t *testing.T) {
	var pipe bytes.Buffer
	to, err := offline.OpenTarget("-", &pipe)
	if err != nil {
		t.Fatal(err)
	}
	server := serving(t, noise(1<<20), func(part int) error { return map[int]error{500: io.ErrUnexpectedEOF}[part] })
	if _, err := Save(t.Context(), server, to, "", nil); !errors.Is(err, ErrServer) {
		t.Errorf("save: %v", err)
	}
	from, err := offline.OpenSource("-", &pipe)
	if err == nil {
		err = from.Restore(t.TempDir(), "n1", nil)
	}
	if !offline.IsDamage(err) {
		t.Errorf("restore: %v", err)
	}
}
