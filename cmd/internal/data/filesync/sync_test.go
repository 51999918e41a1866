//go:build unix

package filesync

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/data/render"
	"github.com/grove-coordination/grove/sdk"
)

// host is a directory with a Sync of /app, whose command counts its runs.
type host struct {
	Sync
	t       *testing.T
	dir     string
	hidden  []string
	version int64 // counts the updates
	runs    atomic.Int32
	failing atomic.Bool
}

func newHost(t *testing.T) *host {
	h := &host{t: t, dir: filepath.Join(t.TempDir(), "out")}
	h.Sync = Sync{Root: "/app", Into: h.dir, Warn: func(string) {}, Written: func(Report) {}}
	h.Command = func(_ context.Context, output io.Writer) error {
		if h.runs.Add(1); h.failing.Load() {
			if output != nil {
				fmt.Fprint(output, strings.Repeat("茶", maxOutput), "no such unit")
			}
			return errors.New("reload failed")
		}
		return nil
	}
	return h
}

// update takes NAME=DATA for a value, NAME for null data, and -NAME for a deletion.
func (h *host) update(fresh bool, nodes string) Update {
	h.version++
	u := Update{Version: h.version, Fresh: fresh}
	u.Hidden = func(_ context.Context, p string) (bool, error) { return slices.Contains(h.hidden, p), nil }
	for word := range strings.FieldsSeq(nodes) {
		name, data, hasData := strings.Cut(word, "=")
		c := sdk.Change{Kind: sdk.Created, Path: filepath.Join("/app", strings.TrimPrefix(name, "-"))}
		if hasData {
			c.Data = []byte(data)
		} else if name[0] == '-' {
			c.Kind = sdk.Deleted
		}
		u.Changes = append(u.Changes, c)
	}
	return u
}

func (h *host) once(nodes, wantErr string) {
	h.t.Helper()
	s := h.Sync
	s.Follow = func(_ context.Context, use func(Update) error) error { return use(h.update(true, nodes)) }
	if err := s.Once(h.t.Context()); (err == nil) != (wantErr == "") || !strings.Contains(fmt.Sprint(err), wantErr) {
		h.t.Fatalf("got error %v, want %q", err, wantErr)
	}
}

// start calls Run until the test ends, and returns a function that sends an update and waits for its effects.
func (h *host) start() func(fresh bool, nodes string) {
	started := make(chan func(Update) error)
	h.Follow = func(ctx context.Context, use func(Update) error) error {
		started <- use
		<-ctx.Done()
		return nil
	}
	go func() { _ = h.Run(h.t.Context()) }()
	h.t.Cleanup(synctest.Wait)
	use := <-started
	return func(fresh bool, nodes string) {
		h.must(use(h.update(fresh, nodes)))
		synctest.Wait()
	}
}

func (h *host) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *host) put(name, data string) { h.must(os.WriteFile(h.dir+"/"+name, []byte(data), 0o600)) }

// files lists the entries in the form that update takes.
func (h *host) files() string {
	var words []string
	h.must(fs.WalkDir(os.DirFS(h.dir), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil, name == ".", strings.HasPrefix(name, statePrefix):
		case e.Type().IsRegular():
			var data []byte
			data, err = os.ReadFile(h.dir + "/" + name)
			words = append(words, name+"="+string(data))
		default:
			words = append(words, name)
		}
		return err
	}))
	return strings.Join(words, " ")
}

func (h *host) want(files string, runs int32) {
	h.t.Helper()
	if got := h.files(); got != files || h.runs.Load() != runs {
		h.t.Fatalf("got %q after %d runs, want %q after %d", got, h.runs.Load(), files, runs)
	}
}

func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestFilesFollowTheSubtree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		send := h.start()
		send(true, ". a=1 d e=")
		send(false, "a=1")
		send(true, ". a=1 d e=")
		h.want("a=1 d e=", 1)
		h.once(".", "already writes")
		send(false, "a= a/b=2 d=3 -e")
		h.want("a a/b=2 d=3", 2)
		h.put("d", "4")
		send(false, "a=1 -a/b")
		h.want("a=1 d=4", 3) // a change reads no other file
		pass(checkInterval)
		h.want("a=1 d=3", 4)
		h.must(os.RemoveAll(h.dir))
		send(false, "a=5")
		h.want("a=5 d=3", 5)
	})
}

func TestFailedCommandRunsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.failing.Store(true)
		h.once("a=1", "reload failed")
		h.start()(true, "a=1")
		h.want("a=1", 2)
		pass((1 + 2 + 4) * time.Second)
		h.want("a=1", 5)
		h.failing.Store(false)
		pass(time.Hour)
		h.want("a=1", 6)
	})
}

func TestFilesStayWhileTheCommandRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, finish := newHost(t), make(chan struct{})
		h.Command = func(context.Context, io.Writer) error { h.runs.Add(1); <-finish; return nil }
		send := h.start()
		send(true, "a=1 b=1")
		send(true, "a=2")
		send(false, "c=3")
		h.want("a=1 b=1", 1)
		close(finish)
		synctest.Wait()
		h.want("a=2 c=3", 2)
	})
}

func TestRestartDeletesOnlyOwnFiles(t *testing.T) {
	h := newHost(t)
	h.once("a=1 d/b=2 e/c=3", "")
	h.put("d/mine", "x")
	journal, err := os.ReadFile(h.dir + "/.grove-watch/journal")
	h.must(err)
	h.put(".grove-watch/journal", string(journal)+`{"owned":{"d/mi`) // a crash in the middle of a write
	h.put(".grove-watch/tmp/0.tmp", "half")
	h.once("", "does not exist")
	h.once("a=2 d=file", "move it away")
	h.want("a=1 d d/b=2 d/mine=x e e/c=3", 1)
	h.once("z=1", "")
	h.put("a", "mine")
	h.once("z=1", "")
	h.want("a=mine d d/mine=x z=1", 2)
}

func TestLinksAndOddNames(t *testing.T) {
	h := newHost(t)
	nodes := "d/a=1 .Grove-Watch/journal=x " + strings.Repeat("n", 256) + "=1 茶%=2"
	h.once(nodes, "rename the node, or pass --allow-incomplete")
	h.want("", 0)
	h.AllowIncomplete = true
	h.once(nodes, "")
	h.must(os.Rename(h.dir+"/d", h.dir+"/mine"))
	h.must(os.Symlink("mine", h.dir+"/d"))
	h.once("d/a=2", "symbolic link")
	h.once("茶%=2", "")
	h.want("d mine mine/a=1 茶%=2", 1)
}

func TestReplacementIsAtomicAndKeepsTheMode(t *testing.T) {
	h := newHost(t)
	h.once("key=1", "")
	h.must(os.Chmod(h.dir+"/key", 0o440))
	h.must(os.Link(h.dir+"/key", h.dir+"/reader"))
	h.once("key=2", "")
	h.want("key=2 reader=1", 2)
	if info, err := os.Stat(h.dir + "/key"); err != nil || info.Mode() != 0o440 {
		t.Fatal(info, err)
	}
}

func TestFailedWriteChangesNoFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		send := h.start()
		send(true, "a=1 b=1 c=1")
		h.put(".grove-watch/tmp/1.tmp", "makes the second file fail")
		send(false, "a=2 b=2 -c")
		h.want("a=1 b=1 c=1", 1)
		pass(firstPause)
		h.want("a=2 b=2", 2)
	})
}

func TestUnreadableNodesKeepTheirFiles(t *testing.T) {
	h := newHost(t)
	h.once("a=1 d= d/b=1", "")
	h.hidden = []string{"/app/d/b"}
	h.once("a=2 d=", "/app/d/b: not authorized")
	h.want("a=1 d d/b=1", 1)
	h.AllowIncomplete = true
	h.once("a=2 d=", "")
	h.want("a=2 d d/b=1", 2)
	h.hidden = nil
	h.once("a=2", "")
	h.want("a=2", 3)
}

func TestTemplateKeepsTheLastGoodFile(t *testing.T) {
	h := newHost(t)
	var err error
	h.Into += "/f"
	h.Template, err = render.Parse("t", `{{range .Children}}{{.Name}}:{{(json .Data).port}},{{end}}`+
		`{{range .Instances}}{{.HostPort}},{{.Metadata.zone}}{{end}}`)
	h.must(err)
	h.once(`b={"id":"b","address":"::1","port":80,"payload":{"zone":"z"}} a={"port":100000000}`, "")
	h.hidden = []string{"/app/b"}
	h.once(`a={"port":1}`, "no longer readable")
	h.hidden = nil
	h.once(`a={}`, "no entry for key")
	h.want("f=a:100000000,b:80,[::1]:80,z", 1)
	h.once("", "")
	h.want("f=", 2)
}

func TestTemplateRefusesAMissingRoot(t *testing.T) {
	h := newHost(t)
	var err error
	h.Into += "/f"
	h.Template, err = render.Parse("t", `{{.Get "a"}}`)
	h.must(err)
	h.once("a=1", "")
	h.once("", "create it, or pass --allow-incomplete")
	h.want("f=1", 1)
	h.AllowIncomplete = true
	h.once("", "")
	h.want("f=", 2)
}

func TestDataOfANodeWithChildrenStopsTheChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHost(t)
		h.once(".=new a=1", "/app: it has children")
		h.once(".=new", "watch its parent")
		expect := h.results()
		send := h.start()
		send(true, ".={} a=1 d={} d/b=1")
		send(false, "a/lock=1 d/b=2")
		pass(time.Hour)
		h.want("a=1 d d/b=1", 1)
		send(false, "-a/lock")
		h.want("a=1 d d/b=2", 2)
		expect("3 ok", "4 /app/a: it has children", "5 ok")
	})
}
