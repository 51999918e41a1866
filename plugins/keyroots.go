package plugins

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// rootsRetry is the pause between two attempts to prepare the key roots at a member that cannot serve.
const rootsRetry = 100 * time.Millisecond

// addKeyRoot adds the grant keys:ROOT.
func (g *Grant) addKeyRoot(root string) error {
	if sdk.ValidatePath(root) != nil || strings.ContainsAny(root, `*?[{\`) {
		return errors.New("must name a path and no pattern, as in keys:/app")
	}
	if root == "/" || sdk.Below(root, sdk.GroveRoot) || sdk.Below(root, sdk.ZooKeeperRoot) {
		return fmt.Errorf("a key root cannot be /, or be in %s or %s", sdk.GroveRoot, sdk.ZooKeeperRoot)
	}
	g.keyRoots = append(g.keyRoots, root)
	return errors.Join(g.add(below("feed", root)), g.add(below("read", root)), g.add(below("write", root)))
}

// prepareKeyRoots makes each path of a keys grant a counted subtree. It waits while the member cannot serve.
func (l *limited) prepareKeyRoots(ctx context.Context) error {
	for _, root := range l.grant.keyRoots {
		err := l.prepareKeyRoot(ctx, root)
		for errors.Is(err, sdk.ErrNotServing) || errors.Is(err, sdk.ErrSessionClosed) {
			select {
			case <-time.After(rootsRetry):
				err = l.prepareKeyRoot(ctx, root)
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if err != nil {
			return fmt.Errorf("grant keys:%s: %w", root, err)
		}
	}
	return nil
}

// prepareKeyRoot changes neither the data nor the ACL of an existing node. Several members may call it at the same time.
func (l *limited) prepareKeyRoot(ctx context.Context, root string) error {
	host := l.Host
	if err := host.Sync(ctx); err != nil {
		return err
	}
	super := sdk.NewReopeningCaller(l.Host, sdk.Login{Identities: []sdk.Identity{sdk.Super}, Frontend: l.name})
	defer super.Close()
	keys, err := host.KeyStatus(ctx, sdk.KeyRoot(root))
	if err != nil {
		err = createKeyRoot(ctx, host, super, root)
	}
	if err != nil || keys.Revision > 1 {
		return err
	}
	return skipRevisions(ctx, host, super, root)
}

func createKeyRoot(ctx context.Context, host sdk.Host, super sdk.Doer, root string) error {
	for above := path.Dir(root); above != "/"; above = path.Dir(above) {
		if _, err := host.KeyStatus(ctx, sdk.KeyRoot(above)); err == nil {
			return fmt.Errorf("the path is below another key root, %s", above)
		}
	}
	if err := putIfAbsent(ctx, super, root); err != nil {
		return err
	}
	_, err := super.Do(ctx, sdk.Op{Kind: sdk.OpCountRevisions, Path: root})
	switch {
	case errors.Is(err, sdk.CodeBadArguments):
		return errors.New("a key root must be a persistent node, and neither above nor below another key root")
	case errors.Is(err, sdk.CodeTooLarge):
		return fmt.Errorf("the cluster or the space has too many key roots: %w", err)
	}
	return err
}

// putIfAbsent creates a missing node and its parents, which inherit their ACL.
func putIfAbsent(ctx context.Context, session sdk.Doer, path string) error {
	if _, err := session.Do(ctx, sdk.Op{Kind: sdk.OpExists, Path: path}); !errors.Is(err, sdk.CodeNoNode) {
		return err
	}
	return writeOnce(ctx, session, sdk.CodeNodeExists, sdk.Op{Kind: sdk.OpCheckAbsent, Path: path}, sdk.Op{Kind: sdk.OpPut, Path: path})
}

// writeOnce sends a multi. The code done means that another member was quicker, which is no error.
func writeOnce(ctx context.Context, session sdk.Doer, done sdk.Code, ops ...sdk.Op) error {
	result, err := session.Do(ctx, sdk.Op{Kind: sdk.OpMulti, Ops: ops})
	if err != nil {
		return err
	}
	for _, part := range result.Multi {
		switch {
		case part.Code == done:
			return nil
		case part.Code != sdk.OK && result.Refusal != nil:
			return result.Refusal
		case part.Code != sdk.OK:
			return part.Code
		}
	}
	return nil
}
