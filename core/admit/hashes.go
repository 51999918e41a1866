package admit

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/public"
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
