package recipes

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// ReadWriteLock is held by one writer, or by any number of readers. A reader waits for the writers that asked before it,
// and a writer for all that asked before it, so that neither starves. What [Lock] guarantees holds for both sides; the
// token of a writer is greater than those of all earlier holders.
//
// It is InterProcessReadWriteLock of Curator, or with the layout Kazoo, ReadLock and WriteLock of kazoo.
type ReadWriteLock struct {
	Client *client.Client
	Path   string
	Data   []byte
	ACL    []sdk.ACL
	Layout Layout

	// Warn is called when the recipe finds a contender of another layout: see [Lock].
	Warn func(*LayoutError)
}

// Reader is the side that many can hold at once.
func (l ReadWriteLock) Reader() *Lock {
	if l.Layout == Kazoo {
		return l.side(kazooRead)
	}
	return l.side(curatorRead)
}

// Writer is the side that one can hold.
func (l ReadWriteLock) Writer() *Lock {
	if l.Layout == Kazoo {
		return l.side(kazooLock)
	}
	return l.side(curatorWrite)
}

func (l ReadWriteLock) side(name string) *Lock {
	return &Lock{Client: l.Client, Path: l.Path, Data: l.Data, ACL: l.ACL, Layout: l.Layout, Warn: l.Warn, name: name}
}
