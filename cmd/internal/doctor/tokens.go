package doctor

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk/access"
)

const (
	reportedTokens = 1000 // in the vitals of one member
	namedExpiries  = 20   // in the findings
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
	var all []expiry
	for i := range probes {
		if !probes[i].Serving { // it may have missed a revocation
			continue
		}
		for _, k := range probes[i].Accounts.Expiring {
			name := "the token " + k.ID + " of " + k.Account
			if k.Comment != "" {
				name += fmt.Sprintf(" (%q)", k.Comment)
			}
			all = append(all, expiry{name, k.Expires.Sub(probes[i].Time)})
		}
	}
	if more := warnOfExpiries(found, "tokens", help, all); more > 0 {
		found.warn("tokens", "grove token list", "more tokens in use expire soon: %d", more)
	}
}

// An expiry is that of a token or a certificate, by the clock of a member that has seen it in use.
type expiry struct {
	name string
	left time.Duration
}

// warnOfExpiries warns once of each name, the earliest first. It returns the number of names for which it had no room.
func warnOfExpiries(found *Findings, check, help string, all []expiry) (more int) {
	slices.SortStableFunc(all, func(a, b expiry) int { return cmp.Compare(a.left, b.left) })
	known := map[string]bool{}
	for _, e := range all {
		switch {
		case known[e.name] || len(known) >= namedExpiries:
		case e.left < 0:
			found.warn(check, help, "%s is in use, and has expired", e.name)
		default:
			found.warn(check, help, "%s is in use, and expires in %s", e.name, span(e.left))
		}
		known[e.name] = true
	}
	return max(len(known)-namedExpiries, 0)
}
