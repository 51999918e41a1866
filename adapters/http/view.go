package http

import (
	"errors"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// view says which subtrees the roles of a caller and the limit of its token let it read. A route needs it for the paths that
// it gets without the caller's session. ACLs may allow less.
type view struct {
	readable map[string]bool // by the root of a subtree; the nearest one decides
	partial  bool            // the caller may not read some subtree
	ranges   []sdk.KeyPerm   // of etcd's keys, which it may use besides
}

// viewOf returns the view of the caller. A host without accounts hides nothing.
func viewOf(c *call) (v view, err error) {
	var rights sdk.Rights
	err = c.as(func(s *caller) (err error) {
		host, who := c.callers.host, s.proved
		rights, err = callAs(c.ctx, host, &c.proof, &who, func(sdk.Rights) error { return nil }, func() (sdk.Rights, error) {
			return sdk.Complete(host).AwaitRights(c.ctx, who, 0)
		})
		if errors.Is(err, sdk.CodeUnimplemented) {
			return nil
		}
		return err
	})
	v.ranges = rights.Keys
	v.readable = make(map[string]bool, len(rights.Subtrees))
	for _, subtree := range rights.Subtrees {
		v.readable[subtree.Path] = subtree.Perms&sdk.PermRead != 0
		v.partial = v.partial || !v.readable[subtree.Path]
	}
	return v, err
}

// hides reports whether the caller must not learn of a path.
func (v view) hides(path string) bool {
	if !v.partial {
		return false
	}
	for ; len(path) > 1; path, _ = sdk.SplitPath(path) {
		if readable, decides := v.readable[path]; decides {
			return !readable
		}
	}
	return !v.readable["/"]
}

// filter returns the paths that the view does not hide.
func (v view) filter(paths []string) []string {
	return slices.DeleteFunc(append([]string{}, paths...), v.hides)
}

// hasRight reports whether the caller has a right of operators, as every superuser does.
func hasRight(c *call, right access.Right) (bool, error) {
	me, err := standingOf(c)
	return slices.Contains(me.Rights, right), err
}
