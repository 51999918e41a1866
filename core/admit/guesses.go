package admit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// A rule may compare a hash that it does not get. The server then tries the rule's own hashes in place of the placeholder.
// If one of them changes the verdict, the rule fails. The true hash has no part in that, so the failure tells nothing of it.

const (
	maxTrials   = 16 // of one call
	maxStored   = 4  // stored placeholders that a call tries for one name
	maxNameless = 4  // hashes without a name that a call tries
)

// hiddenHashError is the failure of a rule whose verdict depends on a hash that it does not get.
type hiddenHashError struct{ user string }

// Error names the cause and the remedy.
func (e hiddenHashError) Error() string {
	return fmt.Sprintf("it compares the hash of digest:%.64s, which this rule does not get: "+
		"compare sasl:NAME, or let an administrator install it with the whole hash", shortLine(e.user))
}

// NotRun keeps on_error from accepting the write, because any client can claim the name.
func (hiddenHashError) NotRun() bool { return true }

// hiddenHash says that a loaded rule has a hash that it may not compare, or returns "".
func (d *Door) hiddenHash(rule *active) string {
	for _, m := range rule.mentions {
		whole := isHash(m.hash) && (m.form == ofIdentity || m.form == afterName && len(m.hash) != unpaddedHash)
		for name := range m.names {
			if whole && !d.mayCompare(rule, name) {
				return "it fails for some writes, because " + hiddenHashError{name}.Error()
			}
		}
	}
	return ""
}

// guesses collects the hashes that a rule may expect for the secrets of a write.
type guesses struct {
	byName   map[string][]string // it has a key for the last word of each secret's name
	sizes    map[int]bool        // of the secrets' hashes
	nameless []string
}

func newGuesses(secrets []*secret) guesses {
	g := guesses{byName: make(map[string][]string), sizes: make(map[int]bool)}
	for _, s := range secrets {
		g.byName[string(lastWord([]byte(s.name)))], g.sizes[len(s.hash)] = nil, true
	}
	return g
}

func (g *guesses) add(m mention) {
	if m.form == inText || m.form != ofIdentity && (!g.sizes[len(m.hash)] || !isHash(m.hash)) {
		return
	}
	for name := range m.names {
		list, wanted := g.byName[name]
		room := len(list) <= maxTrials
		if strings.HasPrefix(m.hash, "hidden-") { // a rule that lists its writers stores one for each session
			room = len(list) < maxStored
		}
		if wanted && room && !slices.Contains(list, m.hash) {
			g.byName[name] = append(list, m.hash)
		}
	}
	if m.form == alone && len(g.nameless) < maxNameless && !slices.Contains(g.nameless, m.hash) {
		g.nameless = append(g.nameless, m.hash)
	}
}

// guess is a text that the rule may expect in place of the hash of a secret.
type guess struct {
	secret *secret
	hash   string
}

// openGuesses returns the guesses that may be right, as far as the rule may know. It stops when it has too many to try.
func (h *hashHider) openGuesses() (named, nameless []guess) {
	for _, s := range h.secrets {
		name := string(lastWord([]byte(s.name)))
		hashes := h.guesses.byName[name]
		if s.revealed || len(hashes)+len(h.guesses.nameless) == 0 || len(named) > maxTrials {
			continue
		}
		may, own := h.door.mayCompare(h.rule, s.name), slices.Contains(h.who, s.id)
		compared := func(hash string) bool { // then it was wrong
			return may && (own || !slices.Contains(h.written.byName[name], hash) && !slices.Contains(h.written.nameless, hash))
		}
		for _, hash := range hashes {
			switch missing := len(s.hash) - len(hash); {
			case placeholderPattern.MatchString(hash): // the rule has stored it, and cannot tell whose it was
				named = append(named, guess{s, hash})
			case missing > 0, missing == 0 && !compared(hash):
				named = append(named, guess{s, hash + strings.Repeat("A", missing)})
			}
		}
		for _, hash := range h.guesses.nameless {
			if !compared(hash) && len(hash) == len(s.hash) && len(nameless) < maxNameless {
				nameless = append(nameless, guess{s, hash})
			}
		}
	}
	return named, nameless
}

// judge is [call.validateAll] for a write with hashes. If the validator reads a hash that it may compare, it runs again.
func (h *hashHider) judge(ctx context.Context) error {
	h.searchRule()
	h.searchWrite()
	start := h.progress()
	for range maxTrials {
		revealed := h.revealed
		err := h.validateAll(ctx)
		if errors.Is(err, errEarly) || ctx.Err() != nil {
			return err
		}
		h.searchWrite() // the checks that warn may have added nodes
		if h.revealed == revealed {
			return cmp.Or(h.tryGuesses(ctx, start, h.accepts(ctx, err)), err)
		}
		h.rewind(start)
	}
	return refusal("the rule finds more hashes in each of %d runs: write fewer ACL entries at once", maxTrials)
}

// tryGuesses runs the validator with each guess alone, and with a guess for each name at once. It returns nil if the
// verdict stays the same.
func (h *hashHider) tryGuesses(ctx context.Context, start progress, accepted bool) error {
	if h.write.Filling { // the verdict comes later
		return nil
	}
	named, nameless := h.openGuesses()
	if len(named) > maxTrials {
		h.rewind(start)
		return hiddenHashError{named[0].secret.name}
	}
	trials := slices.Collect(slices.Chunk(slices.Concat(named, nameless), 1))
	if len(named) > 1 {
		trials = append(trials, named)
	}
	end := h.progress()
	for _, trial := range trials {
		h.rewind(start)
		for _, g := range trial {
			g.secret.show(g.hash)
		}
		err := h.validateAll(ctx)
		for _, g := range trial {
			g.secret.show(g.secret.placeholder)
		}
		if errors.Is(err, errEarly) || ctx.Err() != nil {
			return cmp.Or(ctx.Err(), err)
		}
		if h.accepts(ctx, err) != accepted {
			h.rewind(start)
			return hiddenHashError{trial[0].secret.name}
		}
	}
	h.rewind(end)
	return nil
}

// accepts reports whether a result of the validator lets the write pass.
func (c *call) accepts(ctx context.Context, err error) bool {
	return err == nil || failed(err) && c.passesOnError(ctx, err)
}

// progress is what a run of the validator changes in a call. It lacks the nodes read, because those of all runs count.
type progress struct {
	guards          *guardSet
	err             error
	onlyWarns       bool
	first, failedOp int
	remarks         []remark
	fills           []filling
}

func (c *call) progress() progress {
	return progress{c.view.guards, c.view.err, c.onlyWarns, c.first, c.failedOp, c.remarks, c.fills}
}

func (c *call) rewind(to progress) {
	c.view.guards, c.view.err, c.onlyWarns = to.guards, to.err, to.onlyWarns
	c.first, c.failedOp, c.remarks, c.fills = to.first, to.failedOp, to.remarks, to.fills
}
