package admit

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/auth/public"
	"github.com/grove-coordination/grove/sdk"
)

// An identity of the scheme digest has a fast hash of a password. A validator gets a placeholder instead; see DESIGN.md.

func hasHash(id sdk.Identity) bool { return id.Scheme == sdk.SchemeDigest }

// secret is an identity with a hash in the write of one call.
type secret struct {
	id          sdk.Identity
	name        string // as a rule may see it
	hash        string
	placeholder string          // it names the session, so a validator that has stored it finds it for no other client
	places      []*sdk.Identity // in the write that the validator gets
	revealed    bool
}

// show gives the validator a text in place of the hash.
func (s *secret) show(hash string) {
	for _, place := range s.places {
		place.ID = s.name + ":" + hash
	}
}

// hashHider decides which hashes the validator of one call gets. Equal identities get equal texts.
type hashHider struct {
	*call
	secrets  []*secret
	byID     map[sdk.Identity]*secret
	byHash   map[string][]*secret // those that no mention has matched yet
	revealed int                  // how many of the secrets are
	searched map[*byte]int        // the length of each text that search has seen
	folders  []string             // that searchFolder has seen
	guesses  guesses
	written  guesses // those among them from the written nodes
}

// hideHashes replaces the hashes in the identities and the ACLs that the validator gets. It leaves the client's lists as
// they are. It returns nil if the write has no hash.
func (c *call) hideHashes() (h *hashHider) {
	hide := func(id *sdk.Identity) {
		if h == nil {
			h = &hashHider{call: c, byID: map[sdk.Identity]*secret{}, byHash: map[string][]*secret{}}
		}
		h.hide(id)
	}
	if slices.ContainsFunc(c.write.Identities, hasHash) {
		c.write.Identities = slices.Clone(c.write.Identities)
		for i := range c.write.Identities {
			hide(&c.write.Identities[i])
		}
	}
	for i := range c.write.Ops {
		op := &c.write.Ops[i]
		if !slices.ContainsFunc(op.ACL, func(entry sdk.ACL) bool { return hasHash(entry.Identity) }) {
			continue
		}
		op.ACL = slices.Clone(op.ACL)
		for j := range op.ACL {
			hide(&op.ACL[j].Identity)
		}
	}
	return h
}

func (h *hashHider) hide(place *sdk.Identity) {
	if !hasHash(*place) {
		return
	}
	s := h.byID[*place]
	if s == nil {
		s = &secret{id: *place, name: public.Identity(*place).ID}
		s.placeholder = fmt.Sprintf("hidden-%x-%d", uint64(h.session), len(h.secrets)+1)
		_, s.hash, _ = strings.Cut(place.ID, ":")
		h.secrets, h.byID[s.id], h.byHash[s.hash] = append(h.secrets, s), s, append(h.byHash[s.hash], s)
	}
	s.places, place.ID = append(s.places, place), s.name+":"+s.placeholder
}

// reveal gives the validator a hash that it already has, if the rule may learn that the write has it too.
func (h *hashHider) reveal(s *secret) {
	if s.revealed || !h.door.mayCompare(h.rule, s.name) {
		return
	}
	s.revealed = true
	h.revealed++
	for _, place := range s.places {
		*place = s.id
	}
}

// mayCompare reports whether a rule may learn that a user has a certain hash. That confirms a guess of the password. So
// the rule of a team may not, and for the name of an account only that of an administrator may.
func (d *Door) mayCompare(rule *active, user string) (may bool) {
	if sdk.IsSuper(rule.author.Who) {
		return true
	}
	if rule.space != "" && !rule.author.Operator {
		return false
	}
	d.roles.ViewAccounts(func(t *accounts.Table) {
		_, isAccount := t.Passwords(user)
		author := rule.author.Author
		author.Fix(t)
		may = !isAccount || author.Admin && len(author.Limits) == 0
	})
	return may
}

// searchRule looks for hashes in the rule, and makes the validator's reads do so in their results.
func (h *hashHider) searchRule() {
	h.searched, h.guesses, h.written = make(map[*byte]int), newGuesses(h.secrets), newGuesses(h.secrets)
	for _, m := range h.rule.mentions {
		h.note(m)
	}
	if h.write.Tree != nil {
		h.write.Tree, h.write.After = searchedTree{h.write.Tree, h}, searchedTree{h.write.After, h}
	}
}

// searchWrite looks for hashes in the paths, the new data, the old data and the parameters that the validator gets.
func (h *hashHider) searchWrite() {
	for _, op := range h.write.Ops {
		h.search([]byte(op.Path), h.noteWritten)
		h.searchOnce(op.Data, h.noteWritten)
		if op.Old != nil {
			h.searchOnce(op.Old.Data, h.noteWritten)
		}
		if op.Params != nil {
			h.searchOnce(op.Params.Data, h.note)
		}
	}
}

// searchOnce is search for the data of a node, which many operations and reads can share.
func (h *hashHider) searchOnce(data []byte, note func(mention)) {
	if len(data) > 0 && h.searched[&data[0]] < len(data) {
		h.searched[&data[0]] = len(data)
		h.search(data, note)
	}
}

func (h *hashHider) search(text []byte, note func(mention)) {
	for m := range mentionsIn(text) {
		note(m)
	}
	for _, id := range h.who { // in the test cases of a rule, a hash can have any form
		s := h.byID[id]
		if s != nil && s.hash != "" && bytes.Contains(text, []byte(id.ID)) {
			h.reveal(s)
		}
	}
}

func (h *hashHider) note(m mention) {
	h.guesses.add(m)
	for _, s := range h.byHash[m.hash] {
		h.reveal(s)
	}
	delete(h.byHash, m.hash)
}

// noteWritten is note for what the writer chooses. It reveals only the writer's own hashes: a put inherits an ACL whose
// hashes the writer may not see, and could test guesses of them.
func (h *hashHider) noteWritten(m mention) {
	h.guesses.add(m)
	h.written.add(m)
	for _, id := range h.who {
		s := h.byID[id]
		if s != nil && s.hash == m.hash {
			h.reveal(s)
		}
	}
}

// searchedTree looks for hashes in all that a validator reads.
type searchedTree struct {
	source sdk.Tree
	hider  *hashHider
}

// Get implements sdk.Tree. If the validator asks for a node with a placeholder in its name, a sibling may have the hash.
func (t searchedTree) Get(path string) sdk.Node {
	node := t.source.Get(path)
	t.hider.searchOnce(node.Data, t.hider.note)
	for _, id := range t.hider.who {
		s := t.hider.byID[id]
		if s != nil && strings.Contains(path, s.placeholder) {
			before, _, _ := strings.Cut(path, s.placeholder)
			t.searchFolder(parent(before))
		}
	}
	return node
}

// searchFolder searches the names in a folder, if the rule may read them. That costs the rule no fuel, so it does so only
// for the first folders of a call.
func (t searchedTree) searchFolder(path string) {
	h := t.hider
	if path == "" || len(h.folders) == maxFolders || slices.Contains(h.folders, path) {
		return
	}
	h.folders = append(h.folders, path)
	_, acl := h.door.nodes.GetWithACL(path)
	if h.sight.allows(path, acl) {
		t.Children(path)
	}
}

const maxFolders = 4

// Children implements sdk.Tree.
func (t searchedTree) Children(path string) []string {
	names := t.source.Children(path)
	t.hider.search([]byte(strings.Join(names, "\n")), t.hider.note)
	return names
}

// mention is a place in a rule, or in data, that may have the hash of a password.
type mention struct {
	hash string // with the form ofIdentity it can also be the beginning of a hash, or a placeholder
	name string // the word before it
	form mentionForm
}

type mentionForm int

const (
	inText     mentionForm = iota // the end of a longer text in base64
	alone                         // HASH
	afterName                     // NAME:HASH
	ofIdentity                    // digest:NAME:HASH
)

// hashSizes has the sizes in base64 of the hashes that auth.digest can choose.
var hashSizes = []struct{ digits, padding int }{{22, 2}, {27, 1}, {38, 2}, {43, 1}, {unpaddedHash, 0}, {86, 2}}

const (
	shortestHash, longestHash = 22, 88
	unpaddedHash              = 64
	longestName               = 64 // of a longer name, only the end counts
)

var (
	placeholderPattern = regexp.MustCompile(`^hidden-[0-9a-f]{1,16}-[0-9]{1,9}`)
	joinedLiterals     = regexp.MustCompile(`['"]\s*\+\s*['"]`)

	// unescape undoes what JSON, URLs and regular expressions do to an identity.
	unescape = strings.NewReplacer(`\/`, "/", `\\+`, "+", `\+`, "+", `\u002b`, "+", `\u002B`, "+", `\u002f`, "/", `\u002F`, "/",
		`\u003d`, "=", `\u003D`, "=", `\n`, "\n", "%2B", "+", "%2F", "/", "%3D", "=", "%3A", ":")
)

// seesIdentities reports whether the text of an identity can change the rule's verdict. A schema gets no identities, and
// the finished validators only compare them with each other.
func (r *Rule) seesIdentities() bool {
	return r.Module != "" || strings.Contains(r.CEL, "caller") ||
		slices.ContainsFunc(r.Checks, func(c Check) bool { return strings.Contains(c.CEL, "caller") })
}

// findMentions returns the mentions in the rule's expressions and settings, and in the code of its module.
func (r *Rule) findMentions(code []byte) (all []mention) {
	if !r.seesIdentities() {
		return nil
	}
	texts := []string{r.CEL, string(r.settings())}
	for _, check := range r.Checks {
		texts = append(texts, check.CEL)
	}
	all = slices.AppendSeq(all, mentionsIn(joinedLiterals.ReplaceAll([]byte(strings.Join(texts, "\n")), nil)))
	seen := make(map[mention]bool)
	for _, text := range [][]byte{code, bytes.ReplaceAll(code, []byte{0}, nil)} { // AssemblyScript has texts in UTF-16
		for m := range mentionsIn(text) {
			m.form = max(m.form, alone) // compilers put nothing between two texts
			if !seen[m] && (m.form == ofIdentity || isHash(m.hash)) {
				all, seen[m] = append(all, m), true
			}
		}
	}
	return all
}

// mentionsIn yields the mentions in a text, in linear time.
func mentionsIn(text []byte) iter.Seq[mention] {
	if bytes.IndexByte(text, '\\') >= 0 || bytes.IndexByte(text, '%') >= 0 {
		text = []byte(unescape.Replace(string(text)))
	}
	return func(yield func(mention) bool) {
		for start, end := 0, 0; start < len(text); start = end + 1 {
			for end = start; end < len(text) && isBase64(text[end]); {
				end++
			}
			if end == start || end-start < shortestHash && (start == 0 || text[start-1] != ':') {
				continue
			}
			for _, m := range mentionsAt(text, start, end) {
				if !yield(m) {
					return
				}
			}
		}
	}
}

// mentionsAt returns the ways to read text[start:end], which has only digits of base64, as a hash.
func mentionsAt(text []byte, start, end int) (all []mention) {
	before, form := bytes.TrimRight(text[:start], "\"':= \t"), alone
	name := lastWord(before)
	if string(text[len(before):start]) == ":" {
		form = afterName
		if bytes.HasSuffix(before[:len(before)-len(name)], []byte("digest:")) {
			form = ofIdentity
		}
	}
	add := func(hash []byte, form mentionForm) { all = append(all, mention{string(hash), string(name), form}) }
	if string(text[start:end]) == "hidden" {
		placeholder := placeholderPattern.Find(text[start:min(len(text), start+longestHash)])
		if placeholder != nil {
			add(placeholder, ofIdentity)
		}
		return all
	}
	digits, padding := end-start, len(text[end:])-len(bytes.TrimLeft(text[end:], "="))
	if digits+padding <= longestHash && (digits >= shortestHash || form == ofIdentity) {
		add(text[start:end+padding], form)
	}
	for _, size := range hashSizes {
		switch {
		case digits < size.digits || padding < size.padding:
		case size.padding == 0 && form >= afterName, digits == size.digits && padding > size.padding:
			add(text[start:start+size.digits+size.padding], form)
		case size.padding > 0 && digits > size.digits:
			add(text[end-size.digits:end+size.padding], inText)
		}
	}
	return all
}

// names yields the names to which the hash may belong. Without the scheme before it, a name has no clear beginning.
func (m mention) names(yield func(string) bool) {
	for i := range len(m.name) {
		if !yield(m.name[i:]) || m.form != afterName {
			return
		}
	}
}

// lastWord returns the end of a text that can be a name.
func lastWord(text []byte) []byte {
	text = text[max(len(text)-longestName, 0):]
	return text[bytes.LastIndexAny(text, "\x00\t\n \"',:=/")+1:]
}

func isBase64(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '+' || c == '/'
}

// isHash reports whether a text has the form of a whole hash.
func isHash(text string) bool {
	digits := len(strings.TrimRight(text, "="))
	_, err := base64.StdEncoding.Strict().DecodeString(text)
	return err == nil && slices.Contains(hashSizes, struct{ digits, padding int }{digits, len(text) - digits})
}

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
