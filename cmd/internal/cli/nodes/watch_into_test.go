package nodes

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/filesync"
	"github.com/grove-coordination/grove/cmd/internal/data/render"
	"github.com/grove-coordination/grove/sdk"
)

// dieDuringCheck leaves DIR/a as a watcher does that has replaced "good" with "typo", and has died during the check.
func (c checkout) dieDuringCheck(s filesync.Sync) {
	c.files("a", "good", "broken", "{{")
	s.Root, s.Warn = "/h", func(string) {}
	s.Check = func(context.Context, io.Writer) error { panic("killed") }
	s.Follow = func(_ context.Context, use func(filesync.Update) error) error {
		return use(filesync.Update{Fresh: true, Changes: []sdk.Change{{Kind: sdk.Created, Path: "/h/a", Data: []byte("typo")}}})
	}
	defer func() { _ = recover() }()
	c.check(s.Once(c.Context()))
}

func TestFailingStartPutsTheLastGoodFilesBack(t *testing.T) {
	withCheckout(t, func(c checkout) {
		file := filepath.Join(c.dir, "a")
		expect := func(want string) {
			t.Helper()
			if data, _ := os.ReadFile(file); string(data) != want {
				t.Errorf("the file has %q, want %q", data, want)
			}
		}
		template, err := render.Parse("template", `{{.Get "a"}}`)
		c.check(err)
		for line, s := range map[string]filesync.Sync{
			"watch /h --into DIR -- DIR/missing":          {Into: c.dir},
			"watch /h --into DIR/a --template DIR/broken": {Into: file, Template: template},
		} {
			c.dieDuringCheck(s)
			expect("typo")
			c.run(line, cli.ExitUsage, "put the last good files back")
			expect("good")
		}

		c.run("watch /h --into DIR/new -- DIR/missing", cli.ExitUsage, "DIR/missing\"")
		if _, err := os.Stat(filepath.Join(c.dir, "new")); err == nil {
			t.Error("a start that has failed has created the directory")
		}
	})
}
