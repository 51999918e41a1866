package core

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// life is what clients have seen in one life of a server.
type life struct {
	session sdk.SessionInfo // opened before the data was copied
	last    int64           // the newest zxid
}

// live starts a server on a folder and lets a client write until it has seen some more zxids.
func live(t *testing.T, dir string, login sdk.Login, writes int) life {
	t.Helper()
	n := openNode(t, Config{ID: "n1", Dir: dir})
	awaitLevel(t, n)
	c := openClient(t, n, login)
	c.must(create("/node", ""))
	for range writes {
		c.must(set("/node", "x"))
	}
	seen := life{c.Info(), c.must(sdk.Op{Kind: sdk.OpExists, Path: "/"}).Zxid}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	return seen
}

// A server that goes back to earlier data gives no zxid again that a client has seen. Clients that have seen newer ones
// connect, and sessions from before are over: their locks and caches come from a history that was replaced. Who follows the
// changes is told that some are missing.
func TestGoingBackReusesNoZxid(t *testing.T) {
	for name, back := range map[string]func(t *testing.T, lost, copied string){
		"copied folder": func(t *testing.T, lost, copied string) {
			if err := os.CopyFS(lost, os.DirFS(copied)); err != nil {
				t.Fatal(err)
			}
		},
		"begun again": func(*testing.T, string, string) {},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				dir, copied := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "copy")
				before := live(t, dir, sdk.Login{}, 3)
				if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
					t.Fatal(err)
				}
				n := openNode(t, Config{ID: "n1", Dir: dir})
				c := openClient(t, n, sdk.Login{SessionID: before.session.ID, Password: before.session.Password[:], LastZxid: before.last})
				c.must(sdk.Op{Kind: sdk.OpCreate, Path: "/lock", Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()})
				lost := c.must(create("/lost", "")).Zxid
				if err := errors.Join(n.Close(), os.RemoveAll(dir)); err != nil {
					t.Fatal(err)
				}
				back(t, dir, copied)
				time.Sleep(time.Second) // the next epoch comes from the clock

				n = openNode(t, Config{ID: "n1", Dir: dir})
				awaitLevel(t, n)
				await(t, "clients that have seen more can connect", func() bool { return n.store.Zxid() > lost })
				if _, err := n.Open(within(t), sdk.Login{SessionID: before.session.ID, Password: before.session.Password[:], LastZxid: lost}); !errors.Is(err, sdk.ErrNoSession) {
					t.Errorf("a session of the replaced history: %v, want %v", err, sdk.ErrNoSession)
				}
				await(t, "the session has ended", func() bool { s, _ := n.Status(t.Context()); return s.Sessions == 0 })
				c = openClient(t, n, sdk.Login{LastZxid: lost})
				if made := c.must(create("/again", "")).Zxid; made <= lost {
					t.Errorf("a change after going back has zxid %#x, and clients have seen %#x", made, lost)
				}
				if _, err := n.Follow(t.Context(), sdk.Following{From: lost}); !errors.Is(err, sdk.ErrCompacted) {
					t.Errorf("follow from the replaced history: %v, want %v", err, sdk.ErrCompacted)
				}
				if name == "copied folder" {
					if _, err := n.Follow(t.Context(), sdk.Following{From: before.last}); err != nil {
						t.Errorf("follow from a zxid that both histories have: %v", err)
					}
				}
			})
		})
	}
}
