package protection

import (
	"context"
	"errors"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// Session makes requests to a running cluster. Each gets the full --timeout, so the caller pauses that of the command.
type Session interface {
	subtree.Session
	access.Conn
}

// OfExport returns the guards of the exported nodes, as far as the client may see them.
func OfExport(ctx context.Context, c Session, export *subtree.Export) ([]Guard, error) {
	s, err := readSettings(ctx, c, export.Paths())
	if err != nil {
		return nil, err
	}
	return s.guards(), nil
}

// Lost compares the protection that the nodes of a file or a backup had with what the client finds in the cluster. It warns
// of each missing guard, except for a space that the new readers name. Planned spaces count as present.
func Lost(ctx context.Context, c Session, guards []Guard, copies []Copied, planned ...access.Space) (r Readers, err error) {
	var before rights
	var paths []string
	for _, g := range guards {
		paths = append(paths, g.Path)
		if g.Kind == kindSpace {
			before.spaces = append(before.spaces, access.Space{Name: g.Name, Path: g.Path})
		}
	}
	s := new(settings)
	if len(guards) > 0 {
		if s, err = readSettings(ctx, c, paths); err != nil {
			return r, err
		}
	}
	s.spaces = append(s.spaces, planned...)
	r, err = r.compare(ctx, nil, c, before, rights{caller: s.caller, spaces: s.spaces, lacksKeys: !s.isGrove}, copies)
	for _, g := range guards {
		if !s.has(g) && (g.Kind != kindSpace || len(r.Exposed) == 0) {
			r.Warnings = append(r.Warnings, g.warning())
		}
	}
	return r, err
}

// readSettings reads what protects some nodes of a cluster.
func readSettings(ctx context.Context, c Session, paths []string) (*settings, error) {
	s := newSettings(paths)
	cluster, err := subtree.Open(ctx, c, nil)
	if err == nil {
		err = readNodes(ctx, c, s)
	}
	if err != nil || !cluster.TellsKinds() { // ZooKeeper must get no reconfig
		return s, err
	}
	s.isGrove = true
	if s.encrypted, err = Encrypts(ctx, c); err != nil {
		return nil, err
	}
	return s, ask(ctx, func(ctx context.Context) error {
		caller, spaces, err := listSpaces(ctx, c)
		s.caller = caller
		s.addSpaces(spaces)
		return err
	})
}

// readNodes reads the rules, and the quotas of the related paths.
func readNodes(ctx context.Context, c Session, s *settings) error {
	for level := []string{admit.RulesRoot, quotaRoot}; len(level) > 0; {
		results, err := subtree.Parallel(ctx, level, func(ctx context.Context, path string) (sdk.Result, error) {
			op := sdk.Op{Kind: sdk.OpGetChildren2, Path: path}
			parent, name := sdk.SplitPath(path)
			if parent == admit.RulesRoot || name == limitsName {
				op.Kind = sdk.OpGetData
			}
			result, err := c.Do(ctx, op)
			return result, unlessRefused(err)
		})
		if err != nil {
			return err
		}
		var next []string
		for i, path := range level {
			s.addNode(path, results[i].Data)
			for _, name := range results[i].Children {
				child := sdk.JoinPath(path, name)
				if path == admit.RulesRoot || name == limitsName || s.related[strings.TrimPrefix(child, quotaRoot)] {
					next = append(next, child)
				}
			}
		}
		level = next
	}
	return nil
}

// listSpaces returns who the client is, and the spaces that it may see.
func listSpaces(ctx context.Context, c Session) (caller access.Caller, spaces []access.Space, err error) {
	self, err := access.Do(ctx, c, access.Request{Do: access.Self})
	if err != nil || self.Caller == nil || !self.Caller.Admin && len(self.Caller.Accounts) == 0 { // a refusal would be audited
		return caller, nil, err
	}
	reply, err := access.Do(ctx, c, access.Request{Do: access.ListSpaces})
	return *self.Caller, reply.Spaces, err
}

// Encrypts reports whether a Grove server confirms that it encrypts its data. It ends a backup that was never begun, which
// changes nothing.
func Encrypts(ctx context.Context, c Session) (bool, error) {
	var reply core.BackupReply
	err := ask(ctx, func(ctx context.Context) error {
		text, _, err := c.Reconfig(ctx, core.BackupRequest{Do: "end", IfAllowed: true}.Reshape())
		if err == nil {
			reply, err = core.ParseBackupReply(text)
		}
		return err
	})
	return reply.Encrypted, err
}

// ask runs requests that change nothing, and that the server may refuse.
func ask(ctx context.Context, requests func(context.Context) error) error {
	return unlessRefused(timeout.Step(ctx, func(ctx context.Context) error {
		return retry.IfLost(ctx, func() error { return requests(ctx) })
	}))
}

// unlessRefused returns nil for an error which means that the server lacks a thing, or does not show it to the client.
func unlessRefused(err error) error {
	for _, code := range []sdk.Code{
		sdk.CodeNoNode, sdk.CodeNoAuth, sdk.CodeBadArguments, sdk.CodeReconfigDisabled, sdk.CodeUnimplemented, sdk.CodeNotReadOnly,
	} {
		if errors.Is(err, code) {
			return nil
		}
	}
	return err
}
