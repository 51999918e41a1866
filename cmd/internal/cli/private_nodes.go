package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/shared/granted"
)

// maxNamedGrants limits the paths in a hint.
const maxNamedGrants = 3

// PrivateNodes leads a walk past the nodes that the user may not read, to the subtrees that its roles name below them. It
// remembers those nodes, so that the command can say that its result is incomplete. Many goroutines may use it at once.
type PrivateNodes struct {
	Reader NodeReader

	once  sync.Once // sets paths
	paths granted.Paths

	mu      sync.Mutex // guards the next three
	count   int
	first   string // the lowest path of a private node
	refusal error  // of that node
}

// grants returns the paths in the user's roles. It asks the server once.
func (p *PrivateNodes) grants(ctx context.Context) granted.Paths {
	p.once.Do(func() {
		ctx, cancel := context.WithTimeout(ctx, p.Reader.Timeout)
		defer cancel()
		// A server may have no accounts. The command reports the refusal in any case.
		p.paths, _ = granted.Read(func(r access.Request) (access.Reply, error) { return access.Do(ctx, p.Reader, r) })
	})
	return p.paths
}

// Pass notes that the server has refused to read a node, and returns the names of the children at which the walk goes on.
func (p *PrivateNodes) Pass(ctx context.Context, path string, refusal error) []string {
	p.mu.Lock()
	p.count++
	if p.count == 1 || path < p.first {
		p.first, p.refusal = path, refusal
	}
	p.mu.Unlock()
	return slices.DeleteFunc(p.grants(ctx).Children(path), func(name string) bool {
		_, _, err := p.Reader.GetACL(ctx, sdk.JoinPath(path, name))
		return errors.Is(err, sdk.CodeNoNode)
	})
}

// Children returns the names of a node's children, or those from Pass for a private node.
func (p *PrivateNodes) Children(ctx context.Context, path string) ([]string, sdk.Stat, error) {
	names, stat, err := p.Reader.Children(ctx, path)
	if errors.Is(err, sdk.CodeNoAuth) {
		return p.Pass(ctx, path, err), stat, nil
	}
	return names, stat, err
}

// Err returns the first refusal of a walk that began at root and has ended, or nil if it has met no private node.
func (p *PrivateNodes) Err(ctx context.Context, root string) error {
	p.mu.Lock()
	count, err := p.count, p.refusal
	p.mu.Unlock()
	if count > 1 {
		err = fmt.Errorf("%w; you may not read %d nodes in all", err, count)
	}
	return p.Explain(ctx, root, err)
}

// Explain adds to a refusal the paths below root that the user's roles name. It returns other errors as they are.
func (p *PrivateNodes) Explain(ctx context.Context, root string, err error) error {
	if !errors.Is(err, sdk.CodeNoAuth) {
		return err
	}
	below := p.grants(ctx).Below(root)
	if len(below) == 0 {
		return err
	}
	named := strings.Join(below[:min(len(below), maxNamedGrants)], ", ")
	if len(below) > maxNamedGrants {
		named += fmt.Sprintf(" and %d more", len(below)-maxNamedGrants)
	}
	return fmt.Errorf("%w; below %s, you have grants on %s", err, root, named)
}
