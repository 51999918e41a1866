package http

import (
	"context"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/adapters/internal/readrights"
	"github.com/grove-coordination/grove/sdk"
)

// untilRightsChange returns a context that ends with the watch, or when roles or spaces hide or reveal watched nodes.
// The caller must call stop, which ends a goroutine.
//
// Unlike sdk.Following.RightsAfter, it also works with a server of 0.6.0, and with a host that lacks sdk.IdentityReader.
func (w *watching) untilRightsChange() (period context.Context, stop func()) {
	period, end := context.WithCancel(w.ctx)
	host, who, roots := sdk.Complete(w.host), w.proved, rootsOfPatterns(w.want.Paths)
	now, err := readrights.Await(period, host, who, readrights.State{})
	var waiting sync.WaitGroup
	waiting.Go(func() {
		// After an error the host has no roles, or the login has ended, which the feed reports.
		for err == nil {
			before := now
			now, err = readrights.Await(period, host, who, before)
			if err == nil && now.Differs(before, roots) {
				end()
				return
			}
		}
	})
	return period, func() {
		end()
		waiting.Wait()
	}
}

// rootsOfPatterns returns subtrees that have all nodes that some patterns match. Without a pattern, all nodes match.
func rootsOfPatterns(patterns []string) (roots []string) {
	for _, pattern := range patterns {
		root, _, wild := strings.Cut(pattern, "*")
		if wild {
			root = root[:max(strings.LastIndexByte(root, '/'), 1)]
		}
		roots = append(roots, root)
	}
	if roots == nil {
		return []string{"/"}
	}
	return roots
}
