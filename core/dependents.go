package core

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/grove-coordination/grove/core/auth/accounts"
	"github.com/grove-coordination/grove/core/replica/question"
)

const (
	dependentsTime  = 2 * time.Second // the longest delay of a removal by members or a NATS server that do not answer
	namedDependents = 20              // tokens or consumers in one warning
)

// describeDependents returns the warning for a removal, or "". It must run before the removal, after which the members
// forget the tokens and the consumers.
func describeDependents(ctx context.Context, n *Node, d accounts.Dependents) string {
	if len(d.Tokens)+len(d.Streams) == 0 {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, dependentsTime)
	defer cancel()
	var tokens, consumers []string
	var asking sync.WaitGroup
	if len(d.Tokens) > 0 {
		asking.Go(func() { tokens = describeUsedTokens(ctx, n, d) })
	}
	if len(d.Streams) > 0 {
		consumers = describeConsumers(ctx, &n.cfg, d.Streams)
	}
	asking.Wait()
	return strings.Join(append(tokens, consumers...), "; ")
}

func describeUsedTokens(ctx context.Context, n *Node, d accounts.Dependents) (sentences []string) {
	credentials := d.Credentials()
	used, silent := askForUsedTokens(ctx, n, credentials)
	var inUse, others []string
	for _, credential := range credentials {
		k := d.Tokens[credential]
		name := k.ID + " of " + k.Account
		if k.Comment != "" {
			name += fmt.Sprintf(" (%q)", k.Comment)
		}
		if used[credential] {
			inUse = append(inUse, name)
		} else {
			others = append(others, name)
		}
	}
	if len(inUse) > 0 {
		sentences = append(sentences, "revoked tokens that were in use: "+joinFirst(inUse))
	}
	if len(silent) > 0 && len(others) > 0 {
		sentences = append(sentences,
			fmt.Sprintf("revoked tokens that may have been in use at %s, which did not answer: %s", joinFirst(silent), joinFirst(others)))
	}
	return sentences
}

// askForUsedTokens returns the credentials from a list that are in use at any member, and the members that did not answer.
func askForUsedTokens(ctx context.Context, n *Node, credentials []string) (used map[string]bool, silent []string) {
	body, _ := json.Marshal(credentials) // texts cannot fail
	members := n.store.OtherMembers(n.cfg.ID)
	answers, answered := make([][]string, len(members)), make([]bool, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		asking.Go(func() {
			text, err := question.Ask(ctx, n.log, member, question.UsedTokens, body)
			answered[i] = err == nil && json.Unmarshal(text, &answers[i]) == nil
		})
	}
	asking.Wait()
	for i, member := range members {
		if !answered[i] {
			silent = append(silent, member)
		}
	}
	used = map[string]bool{}
	for _, credential := range append(slices.Concat(answers...), n.chores.tokens.usedAmong(credentials)...) {
		used[credential] = true
	}
	return used, silent
}

func describeConsumers(ctx context.Context, cfg *Config, streams []int64) (sentences []string) {
	var names []string
	var complete bool
	if cfg.Consumers != nil { // otherwise another member may still run NATS
		names, complete = cfg.Consumers(ctx, streams)
	}
	if len(names) > 0 {
		sentences = append(sentences, "deleted NATS consumers and their offsets: "+joinFirst(names))
	}
	if !complete {
		ids := make([]string, len(streams))
		for i, id := range streams {
			ids[i] = fmt.Sprint(id)
		}
		sentences = append(sentences, "deleted NATS streams whose consumers this member could not list: "+joinFirst(ids))
	}
	return sentences
}

// joinFirst lists the first names, and counts the rest.
func joinFirst(names []string) string {
	if len(names) <= namedDependents {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:namedDependents], ", "), len(names)-namedDependents)
}
