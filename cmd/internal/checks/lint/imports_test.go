package lint

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// rule says what the rooms that fit a pattern may import. A pattern is a room, or a room and all below it: "sdk/...".
// The first rule that fits a room counts.
type rule struct {
	rooms  []string
	ours   []string // patterns of this module
	others []string // patterns of other modules; none: the standard library only
	never  []string // packages of the standard library
}

// fits reports whether a path fits one of the patterns.
func fits(path string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		root, wide := strings.CutSuffix(pattern, "...")
		return path == strings.TrimSuffix(root, "/") || wide && strings.HasPrefix(path, root)
	})
}

var everything = []string{"..."}

// impure is what a room without clock, goroutines, I/O and random has no use for. Atomics are none of it: readers of
// one tree may run together, and what one of them has worked out is of use to the others.
var impure = []string{
	"context", "crypto/rand", "io/fs", "log", "log/slog", "math/rand", "math/rand/v2", "net", "net/http", "os", "os/exec",
	"sync", "time",
}

// rules are the import rules of the house, the narrow ones before the wide ones.
var rules = []rule{
	{rooms: []string{"sdk", "sdk/shared", "sdk/shared/sleep", "sdk/shared/linger", "sdk/shared/durable", "sdk/shared/simtest", "sdk/internal/outcome"}},
	{rooms: []string{"sdk/shared/textfile", "sdk/shared/pattern"}},
	{rooms: []string{"sdk/shared/digest"}, ours: []string{"sdk"}, others: []string{"golang.org/x/text/..."}},
	{rooms: []string{"sdk/shared/pemfile"}, ours: []string{"sdk/shared/textfile"}},
	{rooms: []string{"sdk/shared/wire", "sdk/shared/abi", "sdk/shared/usage", "sdk/shared/wire/watchext"}, ours: []string{"sdk"}},
	{rooms: []string{"sdk/budget"}, ours: []string{"sdk", "sdk/shared/usage"}},
	{rooms: []string{"sdk/access"}, ours: []string{"sdk", "sdk/shared/digest", "sdk/internal/outcome"}, others: []string{"golang.org/x/crypto/argon2", "golang.org/x/crypto/bcrypt"}},
	{rooms: []string{"sdk/shared/granted"}, ours: []string{"sdk", "sdk/access"}},
	{rooms: []string{"sdk/guest/..."}, ours: []string{"sdk", "sdk/shared/abi", "sdk/guest/..."}},
	{rooms: []string{"sdk/validators"}, ours: []string{"sdk", "sdk/guest", "sdk/shared/pattern"}},
	{rooms: []string{"sdk/validators/schema/..."}, ours: []string{"sdk", "sdk/shared/pattern", "sdk/validators/..."}, others: everything},
	{rooms: []string{"sdk/clienttest"}, ours: []string{"sdk/...", "core/...", "adapters/zookeeper", "plugins"}},
	{rooms: []string{"sdk/shared/textdiff"}, others: []string{"github.com/rogpeppe/go-internal/diff", "github.com/aymanbagabas/go-udiff/lcs"}},
	{rooms: []string{"sdk/history"}, ours: []string{"sdk", "sdk/shared/textdiff"}},
	{rooms: []string{"sdk/recipes"}, ours: []string{"sdk", "sdk/client", "sdk/shared/durable"}},
	{rooms: []string{"sdk/mirror", "sdk/mirror/internal/asof"}, ours: []string{"sdk", "sdk/client", "sdk/mirror/internal/asof", "sdk/shared/sleep"}},
	{rooms: []string{"sdk/mirror/natsmirror"}, ours: []string{"sdk", "sdk/mirror/...", "sdk/shared/sleep"}, others: []string{"github.com/nats-io/nats.go"}},
	{rooms: []string{"sdk/client/..."}, ours: []string{"sdk", "sdk/shared/digest", "sdk/shared/wire", "sdk/client/...", "sdk/shared/wire/watchext", "sdk/shared/sleep", "sdk/internal/outcome"}},
	{rooms: []string{"sdk/plugin/..."}, ours: []string{"sdk", "sdk/budget", "sdk/plugin/...", "sdk/shared/linger"}, others: everything},
	{rooms: []string{"sdk/sdktest"}, ours: []string{"sdk"}, others: everything},

	{rooms: []string{"core/state/tree"}, ours: []string{"sdk", "core/base/bulk", "core/keys"}, never: impure},
	{rooms: []string{"core/base/bulk", "core/base/varint"}, never: impure},
	{rooms: []string{"core/state/txn"}, ours: []string{"sdk", "core/base/bulk", "core/base/varint"}, never: impure},
	{rooms: []string{"core/keys", "core/watch"}, ours: []string{"sdk"}, never: impure},
	{rooms: []string{"core/state/history"}, ours: []string{"sdk", "sdk/history", "core/..."}},
	{rooms: []string{"core/state/fsm"}, ours: append([]string{"sdk/access"}, replicated...), never: impure},
	{
		rooms: []string{"core/limits/storage"}, never: impure,
		ours: []string{"sdk", "core/state/history", "core/state/tree", "core/auth/accounts", "core/session/holdings"},
	},
	{rooms: []string{"core/auth/accounts"}, ours: []string{"sdk", "sdk/access", "core/state/history", "core/state/tree", "core/state/feature"}, never: impure},
	{rooms: []string{"core/replica/..."}, ours: []string{"core/base/histogram", "core/backup/leap", "core/coretest/planted", "core/coretest/probe",
		"core/base/bulk", "core/state/feature", "sdk/shared/sleep", "core/base/varint", "core/replica/...", "sdk/shared/durable"}, others: everything},
	{rooms: []string{"core/admit/native/..."}, ours: []string{"sdk", "sdk/shared/pattern", "sdk/validators/...", "core/admit/native/..."}, others: everything},
	{rooms: []string{"core/..."}, ours: []string{"sdk", "sdk/access", "sdk/budget", "sdk/shared/digest", "sdk/shared/usage", "sdk/shared/sleep", "core/...", "sdk/shared/wire/watchext"}, others: everything},

	{rooms: []string{"wasm/wasmtest"}, ours: []string{"sdk/...", "wasm/..."}, others: everything},
	{rooms: []string{"wasm/..."}, ours: []string{"sdk", "sdk/shared/abi", "wasm/..."}, others: []string{"github.com/tetratelabs/wazero/..."}},
	{rooms: []string{"plugins/..."}, ours: []string{"sdk", "sdk/access", "sdk/shared/pemfile", "sdk/plugin/...", "sdk/shared/usage", "plugins/..."}, others: everything},
	{rooms: []string{"examples/..."}, ours: []string{"sdk/...", "examples/..."}, others: everything},
	{rooms: []string{"cmd/..."}, ours: everything, others: everything},
}

// koanf is for cmd alone: every other room is told its settings by whoever opens it.
const koanf = "github.com/knadh/koanf/"

func ruleFor(name string) (rule, bool) {
	if adapter, ok := strings.CutPrefix(name, "adapters/"); ok {
		own, _, _ := strings.Cut(adapter, "/")
		return rule{ours: []string{"sdk/...", "adapters/" + own + "/...", "adapters/internal/..."}, others: everything}, true
	}
	i := slices.IndexFunc(rules, func(r rule) bool { return fits(name, r.rooms) })
	if i < 0 {
		return rule{}, false
	}
	return rules[i], true
}

// refuses says why a room may not import path, or "".
func (r rule) refuses(name, path string) string {
	target, ours := room(path)
	switch {
	case ours && fits(target, []string{"cmd/..."}) && !fits(name, []string{"cmd/..."}):
		return "nothing imports cmd"
	case ours && !fits(target, r.ours):
		return fmt.Sprintf("of this module it may import %q", r.ours)
	case ours:
		return ""
	case strings.HasPrefix(path, koanf) && !fits(name, []string{"cmd/..."}):
		return "only cmd imports koanf"
	case slices.Contains(r.never, path):
		return "this room has no clock, goroutine, I/O or random"
	case standard(path) || fits(path, r.others):
		return ""
	}
	return "it may not import that module"
}

func TestImportRules(t *testing.T) {
	for _, p := range list(t) {
		name, _ := room(p.ImportPath)
		r, ok := ruleFor(name)
		if !ok {
			t.Errorf("%s: no import rule for this room", name)
			continue
		}
		for _, path := range p.Imports {
			if why := r.refuses(name, path); why != "" {
				t.Errorf("%s imports %s: %s", name, path, why)
			}
		}
	}
}

// TestImportRulesRefuse shows that the rules can say no.
func TestImportRulesRefuse(t *testing.T) {
	for _, test := range []struct{ room, path string }{
		{"sdk", "google.golang.org/grpc"},
		{"sdk/shared/wire", modulePath + "/core"},
		{"sdk/client", modulePath + "/sdk/plugin"},
		{"sdk/shared/abi", "github.com/tetratelabs/wazero"},
		{"core/state/tree", "time"},
		{"core/state/fsm", "time"},
		{"core/state/fsm", "sync"},
		{"core/state/fsm", modulePath + "/core/session"},
		{"core/state/fsm", modulePath + "/core/replica"},
		{"core/state/tree", modulePath + "/core/session"},
		{"core/replica", modulePath + "/core/state/tree"},
		{"core/replica", modulePath + "/core/session"},
		{"core/replica", koanf + "v2"},
		{"core", modulePath + "/adapters/zookeeper"},
		{"core", modulePath + "/cmd/internal/checks/lint"},
		{"adapters/nats", modulePath + "/core"},
		{"adapters/etcd", modulePath + "/core"},
		{"adapters/etcd/internal/store", modulePath + "/core/state/tree"},
		{"adapters/etcd", modulePath + "/plugins"},
		{"adapters/nats", modulePath + "/adapters/admin"},
		{"wasm", "github.com/hashicorp/raft"},
		{"plugins", modulePath + "/core"},
		{"examples/frontend-lines", modulePath + "/core"},
	} {
		r, ok := ruleFor(test.room)
		if !ok || r.refuses(test.room, test.path) == "" {
			t.Errorf("%s may import %s", test.room, test.path)
		}
	}
}
