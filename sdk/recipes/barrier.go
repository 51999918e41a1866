package recipes

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Barrier keeps programs waiting until it is lifted. It stays when the session of the program that has set it ends. It is
// that of kazoo and DistributedBarrier of Curator.
type Barrier struct {
	Client *client.Client
	Path   string // the barrier is set while this node is there
}

// Set sets the barrier, if it is not set. If the reply is lost and another program may have lifted the barrier since, Set
// leaves it lifted, and the error wraps [client.ErrUnknownOutcome].
func (b *Barrier) Set(ctx context.Context) error {
	isSet := func(f finding) bool { return f.there }
	return except(createOnce(ctx, b.Client, b.Path, nil, sdk.ModeContainer, nil, isSet), sdk.CodeNodeExists)
}

// Lift lets all go on that wait, and those that come later. After a lost reply it leaves a barrier that was set anew.
// It is a clean-up, so it also works with a context that has ended: see the package comment.
func (b *Barrier) Lift(ctx context.Context) error { return deleteOnce(ctx, b.Client, b.Path) }

// Wait waits until the barrier is not set. A barrier that is lifted and set again at once may keep a program waiting.
func (b *Barrier) Wait(ctx context.Context) error {
	for {
		_, there, w, err := b.Client.ExistsW(ctx, b.Path)
		if err != nil || !there {
			return err
		}
		if err := fired(ctx, b.Client, w); err != nil {
			return err
		}
	}
}

// DoubleBarrier lets programs begin together, when enough are there, and end together. A program whose session is lost
// counts no more: the others do not wait for it to leave. It learns that from its hold, as with a lock.
//
// It is that of kazoo and DistributedDoubleBarrier of Curator. A path is used again only after all have left.
type DoubleBarrier struct {
	Client *client.Client
	Path   string    // the node below which those who are there have theirs; made when missing
	Count  int       // how many begin together; more may come later
	Data   []byte    // tells others who is there
	ACL    []sdk.ACL // of the nodes; nil: that of the parent
}

// readyName is the child that tells that enough have been there.
const readyName = "ready"

// memberName is a part of the node name of every member that uses this package.
const memberName = "member-"

// Enter waits until enough programs are there.
func (b *DoubleBarrier) Enter(ctx context.Context) (*Hold, error) {
	// The watch comes first: kazoo deletes the ready node when it leaves, possibly right after this program has entered.
	_, open, opened, err := b.Client.ExistsW(ctx, b.ready().Path)
	if err != nil {
		return nil, fmt.Errorf("enter %s: %w", b.Path, err)
	}
	o, err := createIn(ctx, b.Client, b.Path, memberName, b.Data, b.ACL)
	if err == nil && !open {
		if err = b.gather(ctx, o.token, opened); err != nil {
			o.giveUp(ctx)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("enter %s: %w", b.Path, err)
	}
	return newHold(ctx, o), nil
}

func (b *DoubleBarrier) ready() *Barrier {
	return &Barrier{Client: b.Client, Path: sdk.JoinPath(b.Path, readyName)}
}

// gather waits until the watch on the ready node fires, or creates that node. entered is the zxid of this program's node.
func (b *DoubleBarrier) gather(ctx context.Context, entered int64, opened *client.Watch) error {
	for {
		children, _, changed, err := b.Client.ChildrenW(ctx, b.Path)
		if err != nil || slices.Contains(children, readyName) {
			return err
		}
		opens, err := b.opens(ctx, children, entered)
		if err != nil {
			return err
		}
		if opens { // the round cannot end while this program is a member, so a repeat is safe
			return repeat(ctx, func() error { return b.ready().Set(ctx) })
		}
		if w, err := b.Client.AwaitWatch(ctx, opened, changed); w != changed {
			return err
		}
	}
}

// opens reports whether this program creates the ready node. It leaves that to a client of kazoo or Curator that has entered
// after it: such a client counts the children once, and never returns if the others have left by then.
func (b *DoubleBarrier) opens(ctx context.Context, children []string, entered int64) (bool, error) {
	if len(children) < b.Count {
		return false, nil
	}
	for _, name := range children {
		if strings.Contains(name, memberName) {
			continue
		}
		stat, there, err := b.Client.Exists(ctx, sdk.JoinPath(b.Path, name))
		if err != nil || !there || stat.Czxid > entered {
			return false, err
		}
	}
	return true, nil
}

// isKazooMember reports whether a name has the 32 hexadecimal digits that kazoo gives to a member.
func isKazooMember(name string) bool {
	return len(name) == 32 && strings.Trim(name, "0123456789abcdef") == ""
}

// Leave releases the hold of Enter, and waits until all have left.
func (b *DoubleBarrier) Leave(ctx context.Context, hold *Hold) error {
	if err := hold.Release(ctx); err != nil {
		return fmt.Errorf("leave %s: %w", b.Path, err)
	}
	for {
		children, _, w, err := b.Client.ChildrenW(ctx, b.Path)
		if errors.Is(err, sdk.CodeNoNode) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("leave %s: %w", b.Path, err)
		}
		if !slices.ContainsFunc(children, func(name string) bool { return name != readyName }) {
			return b.ready().Lift(ctx)
		}
		// kazoo takes the ready node for a member, and relies on each member that leaves to delete it.
		if slices.Contains(children, readyName) && slices.ContainsFunc(children, isKazooMember) {
			if err := b.ready().Lift(ctx); err != nil {
				return fmt.Errorf("leave %s: %w", b.Path, err)
			}
		}
		if err := fired(ctx, b.Client, w); err != nil {
			return fmt.Errorf("leave %s: %w", b.Path, err)
		}
	}
}
