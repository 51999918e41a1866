package admit

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/public"
	"github.com/grove-coordination/grove/sdk"
)

// An identity of the scheme digest has a fast hash of a password. A validator gets a placeholder instead; see DESIGN.md.

// hashPattern matches a hash in base64. The shortest is that of MD5.
var hashPattern = regexp.MustCompile(`[A-Za-z0-9+/]{22,}=*`)

// namedHashes returns a function that returns the hashes in the rule's expressions and settings. It searches only once.
func (r *Rule) namedHashes() func() map[string]bool {
	return sync.OnceValue(func() map[string]bool {
		texts := []string{r.CEL, string(r.Settings)}
		for _, check := range r.Checks {
			texts = append(texts, check.CEL)
		}
		hashes := make(map[string]bool)
		for _, hash := range hashPattern.FindAllString(strings.Join(texts, " "), -1) {
			hashes[hash] = true
		}
		return hashes
	})
}

func hasHash(id sdk.Identity) bool { return id.Scheme == sdk.SchemeDigest }

// hashHider replaces the hashes in the write of one call. Equal identities get equal placeholders.
type hashHider struct {
	*call
	replaced map[sdk.Identity]sdk.Identity
}

// hideHashes replaces the hashes in the identities and the ACLs that the validator gets. It leaves the client's lists as
// they are.
func (c *call) hideHashes() {
	h := hashHider{call: c}
	if slices.ContainsFunc(c.write.Identities, hasHash) {
		c.write.Identities = slices.Clone(c.write.Identities)
		for i, id := range c.write.Identities {
			c.write.Identities[i] = h.hide(id)
		}
	}
	for i := range c.write.Ops {
		op := &c.write.Ops[i]
		if !slices.ContainsFunc(op.ACL, func(entry sdk.ACL) bool { return hasHash(entry.Identity) }) {
			continue
		}
		op.ACL = slices.Clone(op.ACL)
		for j := range op.ACL {
			op.ACL[j].Identity = h.hide(op.ACL[j].Identity)
		}
	}
}

// hideHashesAgain decides anew about the writer's hashes, after the write has got more nodes that may name them. It changes
// the list that the running validator has.
func (c *call) hideHashesAgain() {
	h := hashHider{call: c}
	for i, id := range stable(c.who) {
		if hasHash(id) { // so hideHashes has copied the list
			c.write.Identities[i] = h.hide(id)
		}
	}
}

// hide returns what the validator gets for an identity. A placeholder names the session, so a validator that has stored
// one finds it in the write of no other client.
func (h *hashHider) hide(id sdk.Identity) sdk.Identity {
	if !hasHash(id) {
		return id
	}
	if shown, done := h.replaced[id]; done {
		return shown
	}
	if h.replaced == nil {
		h.replaced = make(map[sdk.Identity]sdk.Identity)
	}
	shown := id
	if !h.mayCompare(id) {
		shown.ID = fmt.Sprintf("%s:hidden-%x-%d", public.Identity(id).ID, uint64(h.session), len(h.replaced)+1)
	}
	h.replaced[id] = shown
	return shown
}

// mayCompare reports whether the rule has the hash already, and may learn that the write has it too. That confirms a guess
// of the password, so it holds neither for the rule of a team nor for the name of an account.
func (h *hashHider) mayCompare(id sdk.Identity) bool {
	user, hash, _ := strings.Cut(id.ID, ":")
	if h.rule.space != "" || hash == "" || !h.rule.hashes()[hash] && !(slices.Contains(h.who, id) && h.dataHas([]byte(id.ID))) {
		return false
	}
	var isAccount bool
	h.door.roles.ViewAccounts(func(t *accounts.Table) { _, isAccount = t.Passwords(user) })
	return !isAccount
}

// dataHas reports whether a text is in the new data, the old data or the parameters that the validator gets.
func (h *hashHider) dataHas(text []byte) bool {
	searched := make(map[*sdk.Node]bool) // operations share their parameters
	has := func(node *sdk.Node) bool {
		if node == nil || searched[node] {
			return false
		}
		searched[node] = true
		return bytes.Contains(node.Data, text)
	}
	return slices.ContainsFunc(h.write.Ops, func(op sdk.WriteOp) bool { return bytes.Contains(op.Data, text) || has(op.Old) || has(op.Params) })
}
