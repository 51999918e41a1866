package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/sdk"
)

func readableBy(user string) []sdk.ACL {
	return []sdk.ACL{{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "digest", ID: user}}}
}

// A full index forgets only closings that have left the window, and no reader gets what lies before them.
func TestChangeLogBeginsAfterAForgottenClosing(t *testing.T) {
	m, long := New(feed.Default()), strings.Repeat("x", 1<<20)
	x := &m.closings.applied
	for zxid := int64(1); zxid <= 20; zxid++ {
		x.add(fmt.Sprint("/", zxid, long), closing{zxid: zxid, acl: readableBy("ann")}, 0)
	}
	if m.Horizon() != 0 || !m.closings.has("/1"+long, 1) {
		t.Fatalf("with all closings in the window, the horizon is %d", m.Horizon())
	}
	x.add("/last", closing{zxid: 21, acl: readableBy("ann")}, 20)
	if m.Horizon() != 5 || len(x.byPath) != 16 || !m.closings.has("/6"+long, 6) || x.bytes > maxClosingBytes {
		t.Errorf("the horizon is %d, and %d paths take %d bytes", m.Horizon(), len(x.byPath), x.bytes)
	}
}

// A path keeps a bounded number of ACLs. Nobody passes one that was dropped.
func TestDroppedACLOfAClosingIsUnknown(t *testing.T) {
	l, ann := &New(feed.Default()).closings, readableBy("ann")
	for zxid := int64(1); zxid <= 200; zxid++ {
		l.applied.add("/same", closing{zxid: zxid, acl: ann}, 0)
		l.applied.add("/varied", closing{zxid: zxid, acl: append(readableBy(fmt.Sprint(zxid)), ann...)}, 0)
	}
	for _, c := range []struct {
		path string
		zxid int64
		want bool
	}{{"/same", 1, true}, {"/varied", 1, false}, {"/varied", 201 - maxACLsOfPath, true}} {
		if permitted, known := l.permit(nil, []sdk.Identity{ann[0].Identity}, c.path, c.zxid); permitted != c.want || known != c.want {
			t.Errorf("%+v: permitted %v, known %v", c, permitted, known)
		}
	}
}
