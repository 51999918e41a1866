package rules

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// deployer applies rules to a server on virtual time.
type deployer struct {
	*testing.T
	server *clienttest.Server
	c      *client.Client
}

func withDeployer(t *testing.T, story func(d deployer)) {
	simtest.Run(t, func(t *testing.T) {
		server := clienttest.Start(t)
		config := server.Config("deployer")
		config.RequestLimit = wire.HighestFrameLimit
		c, err := client.Dial(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		story(deployer{t, server, c})
	})
}

// prepare plans a space in which the named rules have the same keys.
func (d deployer) prepare(keys string, names ...string) *Plan {
	d.Helper()
	var wanted []Wanted
	for _, name := range names {
		wanted = append(wanted, Wanted{Named: d.rule(name, keys)})
	}
	from, err := ReadInstalled(d.Context(), d.c, "")
	d.must(err)
	p, err := NewPlan(from, wanted)
	d.must(err)
	return p
}

func (d deployer) rule(name, keys string) Named {
	d.Helper()
	r, err := admit.ParseRule(name, []byte(`{"paths": ["/a"], `+keys+"}"))
	d.must(err)
	return Named{Name: name, Rule: *r}
}

func (d deployer) must(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

// has fails the test unless the named rules, and no others, are installed with this text.
func (d deployer) has(text string, names ...string) {
	d.Helper()
	if p := d.prepare(text, names...); !p.IsEmpty() {
		d.Fatalf("it remains to %v", p.Lines())
	}
}

func numbered(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("r", i))
	}
	return names
}

const positive, negative = `"cel": "new > 0"`, `"cel": "new < 0"`

// TestConcurrentChangeStopsApply lets a rival change the rules between the plan and its transaction.
func TestConcurrentChangeStopsApply(t *testing.T) {
	for _, rival := range [][]string{{positive, "a", "b", "rival"}, {positive, "a"}, {negative, "a", "b"}} {
		withDeployer(t, func(d deployer) {
			d.must(d.prepare(positive, "a", "b").Apply(d.Context(), d.c, false))
			late := d.prepare(positive, "a", "b", "late")
			d.must(d.prepare(rival[0], rival[1:]...).Apply(d.Context(), d.c, false))
			if err := late.Apply(d.Context(), d.c, false); !errors.Is(err, errChangedMeanwhile) {
				d.Errorf("after %v: %v", rival, err)
			}
			d.has(rival[0], rival[1:]...)
		})
	}
}

func TestChangeInAnotherSpaceDoesNotStopApply(t *testing.T) {
	withDeployer(t, func(d deployer) {
		mine, theirs := d.prepare(positive, "a"), d.prepare(positive, "b")
		theirs.From.Space = "team:"
		d.must(theirs.Apply(d.Context(), d.c, false))
		d.must(mine.Apply(d.Context(), d.c, false))
		d.has(positive, "a")
	})
}

func TestApplySurvivesALostReply(t *testing.T) {
	withDeployer(t, func(d deployer) {
		d.server.LoseReplies("deployer", sdk.OpMulti)
		d.must(d.prepare(positive, "a", "b").Apply(d.Context(), d.c, false))
		d.has(positive, "a", "b")
	})
}

func TestRuleIsRenamedAtTheLimit(t *testing.T) {
	withDeployer(t, func(d deployer) {
		d.must(d.prepare(positive, numbered(64)...).Apply(d.Context(), d.c, false))
		d.must(d.prepare(positive, append(numbered(63), "other")...).Apply(d.Context(), d.c, false))
		if err := d.prepare(positive, numbered(65)...).Apply(d.Context(), d.c, false); err == nil || !strings.Contains(err.Error(), "the limit") {
			d.Error(err)
		}
		d.has(positive, append(numbered(63), "other")...)
	})
}
