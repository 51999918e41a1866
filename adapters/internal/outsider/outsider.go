// Package outsider hides the paths of spaces from the monitoring commands that need no login. It has no goroutines.
package outsider

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/sdk"
)

// membersPath is the only one of Grove's own nodes that never has a name of a team.
const membersPath = sdk.ZooKeeperRoot + "/config"

// Host shows the sessions of a host as a client without a role may see them. It passes on only the methods below.
type Host struct {
	sdk.UnimplementedHost
	Host sdk.Host
}

// Status implements sdk.Host.
func (h Host) Status(ctx context.Context) (sdk.Status, error) { return h.Host.Status(ctx) }

// Sessions implements sdk.Host. It replaces each hidden path by /(hidden-NUMBER), so all counts stay right.
func (h Host) Sessions(ctx context.Context) ([]sdk.SessionState, error) {
	sessions, err := h.Host.Sessions(ctx)
	if err != nil {
		return nil, err
	}
	rights, err := h.Host.AwaitRights(ctx, nil, 0) // after the list, so it knows every space in it
	if err == nil && len(rights.Subtrees) <= 1 {
		return sessions, nil
	}
	if err != nil {
		return nil, err
	}
	paths := newHider(rights)
	for _, s := range sessions {
		for i, path := range s.Ephemerals {
			s.Ephemerals[i] = paths.show(path)
		}
		for i, w := range s.Watches {
			s.Watches[i].Path = paths.show(w.Path)
		}
	}
	return sessions, nil
}

// hider replaces the paths of one answer.
type hider struct {
	closed   map[string]bool // the roots of the hidden subtrees
	replaced map[string]string
}

func newHider(rights sdk.Rights) hider {
	h := hider{closed: map[string]bool{sdk.GroveRoot: true, sdk.ZooKeeperRoot: true}, replaced: map[string]string{}}
	for _, subtree := range rights.Subtrees {
		h.closed[subtree.Path] = subtree.Perms&sdk.PermRead == 0
	}
	return h
}

func (h hider) hides(path string) bool {
	for at := path; len(at) > 1 && path != membersPath; at, _ = sdk.SplitPath(at) {
		if h.closed[at] {
			return true
		}
	}
	return false
}

func (h hider) show(path string) string {
	if !h.hides(path) {
		return path
	}
	if h.replaced[path] == "" {
		h.replaced[path] = fmt.Sprintf("/(hidden-%d)", len(h.replaced)+1)
	}
	return h.replaced[path]
}
