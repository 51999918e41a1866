package changelog

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core/feed/blockfiles"
	"github.com/grove-coordination/grove/core/replica/disk"
	"github.com/grove-coordination/grove/sdk"
)

func longACL(team int) (acl []sdk.ACL) {
	for i := range 1000 {
		acl = append(acl, sdk.ACL{Perms: sdk.PermRead, Identity: sdk.Identity{Scheme: "sasl", ID: fmt.Sprintf("service-%03d-account-%04d", team, i)}})
	}
	return acl
}

// One multi writes in turn to nodes with different long ACLs. The block stays small, and never names a wrong ACL.
func TestBlockLimitsTheACLsOfATransaction(t *testing.T) {
	const changes = 2000
	for _, c := range []struct {
		nodes    int
		complete bool
	}{{2, true}, {200, false}} {
		var e encoder
		var acls [][]sdk.ACL
		for i := range c.nodes {
			acls = append(acls, longACL(i))
		}
		acls = slices.Repeat(acls, changes/c.nodes)
		set := []sdk.Change{{Kind: sdk.Changed, Path: "/a", Private: true}}
		e.add(&sdk.Transaction{Zxid: 1, Changes: slices.Repeat(set, changes)}, acls)
		head := e.finish()
		page, err := decode(&head, e.content)
		if err != nil || len(e.content) > maxACLBytes/2 {
			t.Fatalf("%+v: the block has %d bytes: %v", c, len(e.content), err)
		}
		known := 0
		for i, want := range acls {
			if got := page.ACL(1, i); slices.Equal(got, want) {
				known++
			} else if got != nil {
				t.Fatalf("%+v: change %d has the ACL of another node", c, i)
			}
		}
		if known < 100 || (known == changes) != c.complete {
			t.Errorf("%+v: %d changes have their ACL", c, known)
		}
		if &page.ACL(1, 0)[0] != &page.ACL(1, c.nodes)[0] {
			t.Errorf("%+v: the page has copies of an ACL", c)
		}
	}
}

// Release 0.9.0 could write gigabytes of ACLs into one block. A server refuses that block before it allocates the memory.
func TestBlockBeyondTheCapacityCountsAsDamaged(t *testing.T) {
	head, _ := encodeVaried()
	compressed, _ := blockfiles.Compress(nil, make([]byte, 65<<20))
	f := newFile(t.TempDir(), 0, "")
	if err := os.WriteFile(f.path, sealFile(t, head, compressed, nil), 0o600); err != nil {
		t.Fatal(err)
	}
	blocks, _ := scanFile(f.path)
	for capacity, refused := range map[int64]bool{1 << 20: true, 66 << 20: false} {
		if _, err := blocks[0].read(nil, capacity); errors.Is(err, errTooLarge) != refused || !errors.Is(err, disk.ErrDamaged) {
			t.Errorf("with a capacity of %d bytes: %v", capacity, err)
		}
	}
}
