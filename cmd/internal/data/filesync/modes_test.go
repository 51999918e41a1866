//go:build unix

package filesync

import (
	"io/fs"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/data/render"
)

func TestModesFollowTheirPatterns(t *testing.T) {
	h := newHost(t)
	const nodes = "a=1 run.sh=1 bin/x.sh=1 tls/old/key=1 tls/ca=1 sub/tls/ca=1 top=1 sub/top=1"
	h.once("a=1", "")
	for _, rule := range []string{"*.sh=0777", "tls/=600", "/tls/[!o]*=0444", "./top=0400", "0640"} {
		h.must(h.Modes.Add(rule))
	}
	h.once(nodes, "")
	h.once(nodes, "")
	if h.runs.Load() != 2 {
		t.Errorf("%d runs", h.runs.Load())
	}
	for name, mode := range map[string]fs.FileMode{
		"a": 0o640, "run.sh": 0o777, "bin/x.sh": 0o777, "tls/old/key": 0o600, "tls/ca": 0o444, "sub/tls/ca": 0o600,
		"top": 0o400, "sub/top": 0o640,
	} {
		h.wantMode(name, mode)
	}
	for _, rule := range []string{"", "rw", "0", "0200", "4755", "0648", "=0600", "a=", "[=0600", "../a=0600", "**/a=0600", "/=0600"} {
		if h.Modes.Add(rule) == nil {
			t.Errorf("%q is accepted", rule)
		}
	}
}

func TestRenderedFileGetsItsModeAndCheck(t *testing.T) {
	h := newHost(t)
	var err error
	h.Into += "/f"
	h.Template, err = render.Parse("t", `{{.Child "a"}}`)
	h.must(err)
	h.must(h.Modes.Add("0600"))
	h.addCheck()
	h.once("a=1", "")
	h.once("a=typo", "undone")
	h.want("f=1", 1)
	h.wantMode("f", 0o600)
}
