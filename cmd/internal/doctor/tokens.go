package doctor

import (
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk/access"
)

const (
	reportedTokens = 1000 // in the vitals of one member
	namedTokens    = 20   // in the findings
)

// Token describes a long-lived token that is in use and expires soon.
type Token struct {
	ID      string    `json:"id"`
	Account string    `json:"account"`
	Comment string    `json:"comment,omitempty"`
	Expires time.Time `json:"expires"`
}

// FirstTokens describes the first tokens of a list.
func FirstTokens(all []access.Token) (first []Token) {
	for _, k := range all[:min(len(all), reportedTokens)] {
		first = append(first, Token{k.ID, k.Account, k.Comment, time.UnixMilli(k.Expires).UTC()})
	}
	return first
}

// checkTokens warns once of each expiring token, however many members have seen it in use.
func checkTokens(found *Findings, probes []Probe) {
	const help = "give its clients a new token from 'grove token create ACCOUNT', then run 'grove token revoke ID'"
	var tokens []Token
	left := map[string]time.Duration{} // by ID
	for i := range probes {
		if !probes[i].Serving { // it may have missed a revocation
			continue
		}
		for _, k := range probes[i].Accounts.Expiring {
			if _, known := left[k.ID]; !known {
				tokens, left[k.ID] = append(tokens, k), k.Expires.Sub(probes[i].Time)
			}
		}
	}
	slices.SortStableFunc(tokens, func(a, b Token) int { return a.Expires.Compare(b.Expires) })
	for _, k := range tokens[:min(len(tokens), namedTokens)] {
		name := k.ID + " of " + k.Account
		if k.Comment != "" {
			name += fmt.Sprintf(" (%q)", k.Comment)
		}
		found.warn("tokens", help, "the token %s is in use, and expires in %s", name, span(left[k.ID]))
	}
	if len(tokens) > namedTokens {
		found.warn("tokens", "grove token list", "more tokens in use expire soon: %d", len(tokens)-namedTokens)
	}
}
