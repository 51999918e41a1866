package recipes

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Group knows which programs are there. A member is there while its session lives: others see it for up to the session
// time-out after it has died. The hold of a member ends when others may not see it any more. Each name is there once.
//
// The nodes are those of Curator's GroupMember. The members of a Party of kazoo are in the list too, by the names of
// their nodes. A Party lists the data of those members whose names contain "__party__".
type Group struct {
	Client *client.Client
	Path   string    // the node that has a child for each member; made when missing
	ACL    []sdk.ACL // of the members; nil: that of the parent
}

// Member is a program in a group.
type Member struct {
	Name  string
	Data  []byte
	Token int64 // as of its Hold
}

// Join makes the program a member. If the name is there, as after a restart until the old session has expired, Join waits
// until it is free.
func (g *Group) Join(ctx context.Context, name string, data []byte) (*Hold, error) {
	path := sdk.JoinPath(g.Path, name)
	for {
		var o *owner
		err := withParents(ctx, g.Client, path, sdk.ModeContainer, g.ACL, func() (err error) {
			o, err = createNamed(ctx, g.Client, path, func() (sdk.Stat, error) { return createMember(ctx, g.Client, path, data, g.ACL) })
			return err
		})
		switch {
		case err == nil:
			return newHold(ctx, o), nil
		case !errors.Is(err, sdk.CodeNodeExists):
			return nil, fmt.Errorf("join %s: %w", g.Path, err)
		}
		stat, there, err := g.Client.Exists(ctx, path)
		switch {
		case err != nil:
			return nil, fmt.Errorf("join %s: %w", g.Path, err)
		case there && stat.EphemeralOwner == g.Client.SessionID():
			return nil, fmt.Errorf("join %s: this client is a member called %s: %w", g.Path, name, sdk.CodeNodeExists)
		}
		if err := gone(ctx, g.Client, path); err != nil {
			return nil, fmt.Errorf("join %s: the name %s is taken: %w", g.Path, name, err)
		}
	}
}

// Members are those who are there, sorted by name.
func (g *Group) Members(ctx context.Context) ([]Member, error) {
	names, _, err := g.Client.Children(ctx, g.Path)
	if err != nil && !errors.Is(err, sdk.CodeNoNode) {
		return nil, err
	}
	slices.Sort(names)
	var members []Member
	for _, name := range names {
		data, stat, err := g.Client.Get(ctx, sdk.JoinPath(g.Path, name))
		switch {
		case errors.Is(err, sdk.CodeNoNode): // left meanwhile
		case err != nil:
			return nil, err
		default:
			members = append(members, Member{Name: name, Data: data, Token: stat.Czxid})
		}
	}
	return members, nil
}

// Follow yields the members, and again whenever one has come or gone or has changed its data. It ends with an error: that
// of ctx, or why the session is over.
func (g *Group) Follow(ctx context.Context) iter.Seq2[[]Member, error] {
	return func(yield func([]Member, error) bool) {
		for nodes, err := range follow(ctx, g.Client, g.Path) {
			var members []Member
			for _, n := range nodes {
				_, name := sdk.SplitPath(n.Path)
				members = append(members, Member{Name: name, Data: n.Data, Token: n.Stat.Czxid})
			}
			if !yield(members, err) {
				return
			}
		}
	}
}
