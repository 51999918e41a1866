//go:build oracle

package oracle

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/digest"
)

var (
	ops   = flag.Int("ops", 5000, "steps for each seed")
	seeds = flag.Uint64("seeds", 20, "how many seeds")
	first = flag.Uint64("first", 1, "the first seed")
)

// algorithms are the hash functions for passwords, one for each pair of servers. Those of a pair mostly wait for each other,
// so several run side by side, as many as -parallel allows.
var algorithms = []string{"SHA1", "SHA-256", "SHA3-256", "SHA-512"}

// TestOracle: Grove says what Apache ZooKeeper says.
func TestOracle(t *testing.T) {
	several := min(uint64(len(algorithms)), *seeds)
	for pair := range several {
		t.Run(fmt.Sprint("pair=", pair), func(t *testing.T) {
			t.Parallel()
			algorithm, err := digest.ParseAlgorithm(algorithms[pair])
			if err != nil {
				t.Fatal(err)
			}
			original := startZooKeeper(t, alone, "-Dzookeeper.DigestAuthenticationProvider.digestAlg="+algorithms[pair])
			ours := startGrove(t, core.Config{Digest: algorithm})
			for seed := *first + pair; seed < *first+*seeds; seed += several {
				t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { playAnything(t, original, ours, seed, algorithm) })
				t.Run(fmt.Sprint("quotas=", seed), func(t *testing.T) { playQuotas(t, original, ours, seed) })
			}
		})
	}
}

// playAnything plays a script of all there is.
func playAnything(t *testing.T, original, ours string, seed uint64, algorithm digest.Algorithm) {
	script := newScript(seed)
	script.algorithm = algorithm
	d := newDuel(t, original, ours, script)
	defer d.leave()
	d.play(d.script.first())
	for range *ops {
		d.play(d.script.next())
	}
	t.Log("heard: ", d.heard)
	for _, known := range differences {
		if known.excuses != nil {
			t.Logf("%6d times: %s (%s)", d.excused[known.what], known.what, known.why)
		}
	}
}

// TestFewWords: both servers accept the same first messages and answer them alike. The known differences still exist.
func TestFewWords(t *testing.T) {
	t.Parallel()
	original, ours := startZooKeeper(t, alone), startGrove(t, core.Config{})
	for what, first := range greetings() {
		t.Run(what, func(t *testing.T) {
			if one, other := greet(t, original, first), greet(t, ours, first); one != other {
				t.Errorf("ZooKeeper: %s, Grove: %s", one, other)
			}
		})
	}
	for _, known := range differences {
		if known.shown == nil {
			continue
		}
		t.Run(known.what, func(t *testing.T) {
			one, other := converse(t, original, known.shown), converse(t, ours, known.shown)
			if one == other {
				t.Errorf("both say\n%s", one)
			}
		})
	}
}

// converse asks one thing after another on a session of its own, and puts down what is said without zxids and times.
func converse(t *testing.T, addr string, ops []sdk.Op) string {
	t.Helper()
	l, err := dial(addr, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer l.leave()
	var b strings.Builder
	for i, op := range ops {
		if err := l.ask(question{xid: int32(i + 1), op: op}); err != nil {
			t.Fatal(err)
		}
		all, err := l.listen(false)
		for _, h := range all {
			fmt.Fprintln(&b, h.kind(), h.event.Path)
		}
		if err != nil {
			fmt.Fprintln(&b, ending(err))
			break
		}
	}
	return b.String()
}
