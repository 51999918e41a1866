package core

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/core/internal/fsm"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// readFeed opens a feed, and reads it in the background for a minute. It returns a function that waits for the error, which
// is nil if the feed has lasted.
func (w *teams) readFeed(who []sdk.Identity, want sdk.Following) (result func() error) {
	w.t.Helper()
	feed, err := w.node.FollowAs(w.t.Context(), who, want)
	if err != nil {
		w.t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		defer feed.Close()
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
		defer cancel()
		for err == nil {
			_, err = feed.Next(ctx, make([]sdk.Transaction, 4))
		}
		if ctx.Err() != nil {
			err = nil
		}
		ended <- err
	}()
	synctest.Wait()
	return func() error { return <-ended }
}

func rightsAfter(zxid int64, paths ...string) sdk.Following {
	return sdk.Following{From: zxid, RightsAfter: &zxid, Paths: paths}
}

func TestFeedEndsWhenItsReaderMayReadOtherNodes(t *testing.T) {
	grantGuests := func(path string, perms sdk.Perm) access.Request {
		return access.Request{Do: access.ChangeRole, Name: "guests", Grants: grantOn(path, perms)}
	}
	removeRed := access.Request{Do: access.RemoveSpace, Name: "red", Force: true}
	addGreen := access.Request{Do: access.AddSpace, Name: "green", Path: "/apps/green"}
	grantKey := access.Request{
		Do: access.ChangeRole, Keys: "/apps", Name: "apps/readers", Range: &access.Range{Start: "a", Perms: access.Perms(sdk.PermRead)},
	}
	certificate := []sdk.Identity{{Scheme: "x509", ID: "CN=olga"}}
	for name, c := range map[string]struct {
		reader, pattern string // without a reader, the client has only the certificate
		change          access.Request
		idle, late      bool // a gap for a feed that starts before the change, and for a feed that starts after it
	}{
		"role given":          {"ruby", "/apps/**", giveRoles("ruby", "blue.owner"), true, true},
		"role given above":    {"ruby", "/apps/blue/x", giveRoles("ruby", "blue.owner"), true, true},
		"role elsewhere":      {"ruby", "/apps/red/**", giveRoles("ruby", "blue.owner"), false, true},
		"role removed":        {"nora", "/apps/r*/**", access.Request{Do: access.RemoveRole, Name: "guests"}, true, true},
		"administrator":       {"ruby", "/open", giveRoles("ruby", "admin"), true, true},
		"another account":     {"ruby", "/**", giveRoles("nora", "blue.owner"), false, false},
		"read granted":        {"nora", "/**", grantGuests("/apps/blue/x", sdk.PermRead), true, true},
		"write granted":       {"nora", "/**", grantGuests("/apps/blue/x", sdk.PermWrite), false, true},
		"another role":        {"ruby", "/**", grantGuests("/apps/blue/x", sdk.PermRead), false, false},
		"space added":         {"", "/apps/**", addGreen, true, true},
		"space beside":        {"ruby", "/apps/red/**", addGreen, false, false},
		"own space removed":   {"ruby", "/apps/red/**", removeRed, true, true},
		"other space removed": {"bill", "/apps/blue/**", removeRed, false, true},
		"key granted":         {"apps/kim", "/apps/**", grantKey, true, true},
		"key elsewhere":       {"apps/kim", "/open/**", grantKey, false, true},
		"certificate linked":  {"", "/open", access.Request{Do: access.ChangeAccount, Name: "olga", Identities: certificate}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := openTeams(t)
				w.do(access.Request{Do: access.AddRole, Name: "guests", Grants: grantOn("/apps/red/x", sdk.PermRead)})
				w.do(giveRoles("nora", "guests"))
				do := w.do
				if c.change.Keys != "" {
					w.enableKeysOfApps()
					by := sdk.Operator{Identities: append(w.login("ada"), access.KeysFrontend("/apps"))}
					do = func(r access.Request) access.Reply {
						reply, err := w.node.Access(within(t), by, r)
						if err != nil {
							t.Fatal(err)
						}
						return reply
					}
					do(access.Request{Do: access.AddRole, Keys: "/apps", Name: "apps/readers"})
					do(access.Request{Do: access.AddAccount, Keys: "/apps", Name: "apps/kim", Roles: []string{"apps/readers"}})
				}
				who := certificate
				if c.change.Keys != "" {
					who = []sdk.Identity{{Scheme: sdk.SchemeKeys, ID: c.reader}}
				} else if c.reader != "" {
					who = w.login(c.reader)
				}
				want := rightsAfter(w.node.store.Zxid(), c.pattern)
				idle, plain := w.readFeed(who, want), w.readFeed(who, sdk.Following{From: want.From})
				do(c.change)
				expect := func(feed string, err error, wantsGap bool) {
					gap, isGap := errors.AsType[*sdk.CompactedError](err)
					if (err != nil) != wantsGap || wantsGap && (!isGap || !errors.Is(err, sdk.ErrRightsChanged)) {
						t.Fatalf("the %s feed ends with %v; want a gap: %v", feed, err, wantsGap)
					}
					if !isGap {
						return
					}
					if err := w.readFeed(who, rightsAfter(gap.Floor, c.pattern))(); err != nil {
						t.Errorf("after the gap of the %s feed: %v", feed, err)
					}
				}
				expect("idle", idle(), c.idle)
				expect("plain", plain(), false)
				expect("late", w.readFeed(who, want)(), c.late)
			})
		})
	}
}

func TestFeedEndsForARightThatWasMissingDuringItsSnapshot(t *testing.T) {
	for name, forget := range map[string]func(*Node, *fsm.Machine){
		"remembered":     func(*Node, *fsm.Machine) {},
		"state replaced": func(n *Node, _ *fsm.Machine) { n.logins.rightsLog = rightsLog{}; machine{n}.stateReplaced(errRestored) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := openTeams(t)
				who := w.login("ruby")
				snapshot, err := w.node.SnapshotAs(t.Context(), who, "/apps/red")
				if err != nil {
					t.Fatal(err)
				}
				defer snapshot.Close()
				w.do(access.Request{Do: access.ChangeAccount, Name: "ruby", RemoveRoles: []string{"red.owner"}})
				if count, _ := snapshot.Next(t.Context(), make([]sdk.Change, 4)); count > 0 {
					t.Fatal("the snapshot shows a hidden node")
				}
				w.do(giveRoles("ruby", "red.owner"))
				w.node.store.Update(func(m *fsm.Machine) { forget(w.node, m) })
				if err := w.readFeed(who, rightsAfter(snapshot.Zxid()))(); !errors.Is(err, sdk.ErrRightsChanged) {
					t.Errorf("the feed ends with %v", err)
				}
			})
		})
	}
}

func TestRightsLogKnowsWhatItHasDropped(t *testing.T) {
	var log rightsLog
	for zxid := range int64(maxRightsChanges + 5) {
		log.add(zxid+1, accounts.Audience{})
	}
	if log.floor != 5 || len(log.changes) != maxRightsChanges {
		t.Errorf("the log has %d changes after zxid %d", len(log.changes), log.floor)
	}
}
