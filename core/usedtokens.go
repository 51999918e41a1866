package core

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk/access"
)

// ExpiringTokens returns the long-lived tokens that the clients of a node use and that expire soon, the earliest first.
// The caller must not change their limits.
func ExpiringTokens(n *Node) (list []access.Token) {
	uses, now := n.chores.tokens.currentUses(), n.cfg.now().UnixMilli()
	n.store.View(func(s *fsm.State) {
		for credential, use := range uses {
			if k := accounts.ExpiringToken(s.Accounts, credential, use, now); k != nil {
				list = append(list, *k)
			}
		}
	})
	slices.SortFunc(list, func(a, b access.Token) int { return cmp.Or(cmp.Compare(a.Expires, b.Expires), cmp.Compare(a.ID, b.ID)) })
	return list
}

// currentUses returns the latest use of each token at this server, by credential.
func (r *tokenReporter) currentUses() map[string]accounts.TokenUse {
	r.noteConnected()
	r.use.mu.Lock()
	defer r.use.mu.Unlock()
	r.use.noteHeld()
	return maps.Clone(r.use.last)
}

// usedAmong returns the credentials from a list that are in use at this server.
func (r *tokenReporter) usedAmong(credentials []string) []string {
	uses, now := r.currentUses(), r.use.now().UnixMilli()
	return slices.DeleteFunc(slices.Clone(credentials), func(credential string) bool { return !uses[credential].IsRecent(now) })
}

// answer answers question.UsedTokens. The body and the answer are JSON lists of credentials.
func (r *tokenReporter) answer(_ context.Context, body []byte) ([]byte, error) {
	var credentials []string
	if err := json.Unmarshal(body, &credentials); err != nil {
		return nil, err
	}
	return json.Marshal(r.usedAmong(credentials))
}
