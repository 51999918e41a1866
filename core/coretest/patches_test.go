package coretest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// patchedBug is a bug that the test writes into a copy of a source file. The replicated state and the adapters must not
// import package planted.
type patchedBug struct {
	name         string
	file         string // from the root of the module
	right, wrong string // in wrong, BUG is true while the bug is on
	test         string // that finds it soonest, as a pattern of -run
	failure      string
}

var patchedBugs = []patchedBug{
	{
		"resend-without-mark", "core/session/failover/records.go",
		"r.doubted, r.mark = true, nil", "r.doubted, r.mark = true, nil; if BUG { r.lost += r.sent() }",
		"TestStories/nobody_notices", "a client has noticed the election|was applied out of order",
	},
	{
		"lost-writes-stay-lost", "core/session/failover/records.go",
		"r.lost = len(r.list)", "if BUG { r.list = nil }; r.lost = len(r.list)",
		"TestStories/nobody_notices", "a client has noticed the election",
	},
	{
		"resend-in-reverse", "core/session/failover/records.go",
		"record.isAbandoned), 0", "record.isAbandoned), 0; if BUG { slices.Reverse(r.list) }",
		"TestStories/nobody_notices", "a client has noticed the election",
	},
	{
		"resend-after-hang-up", "core/session/write.go",
		"ok && p.kind != sdk.OpCloseSession", "ok && !BUG && p.kind != sdk.OpCloseSession",
		"TestStories/clients_leave", "a client that has left came back",
	},
	{
		"cut-off-member-keeps-clients", "core/leadership.go",
		"s.MustMove()", "!BUG && s.MustMove()",
		"TestStories/clients_away", "a client is sent away too late",
	},
	{
		"expiry-ignores-resume", "core/state/fsm/sessions.go",
		"registration.Epoch != t.Epoch", "!BUG && registration.Epoch != t.Epoch",
		"TestStories/last_moment", "a session ends too early",
	},
	{
		"new-leader-forgets-epoch", "core/expiry.go",
		"e.track(id, s.Sessions.Get(id))", "r := *s.Sessions.Get(id); if BUG { r.Epoch = 0 }; e.track(id, &r)",
		"TestStories/leader_crashes", "an abandoned session or lease does not end",
	},
	{
		"renewal-after-decision", "core/session/leasetime/timer.go",
		"renew && (l.decided || l.set)", "renew && (l.decided && !BUG || l.set)",
		"TestStories/last_moment", "a lease ends too early",
	},
	{
		"new-leader-gives-half", "core/session/leasetime/timer.go",
		"left = min(max(left, grace), stored.TTL)", "if left = min(max(left, grace), stored.TTL); BUG { left /= 2 }",
		"TestStories/leader_crashes", "a lease ends too early",
	},
	{
		"child-watch-compares-data", "core/watch/missedevent.go",
		"stat.Pzxid > relativeZxid", "!BUG && stat.Pzxid > relativeZxid || BUG && stat.Mzxid > relativeZxid",
		"TestStories/fall_silent", "an event is lost",
	},
	{
		"outbox-counts-as-read", "core/session/confirm.go",
		"if m.Event != nil && m.Event.Zxid > 0 {", "if !BUG && m.Event != nil && m.Event.Zxid > 0 {",
		"TestStories/fall_silent", "an event is lost",
	},
	{
		"position-after-snapshot", "core/connections.go",
		"lives && c.byID[id].Served == s", "lives && (BUG || c.byID[id].Served == s)",
		"TestStories/installs", "an event is lost",
	},
	{
		"etcd-read-skips-wait", "adapters/etcd/internal/store/keys.go",
		"return Failure(k.host.Sync(ctx))", "if BUG { return nil }; return Failure(k.host.Sync(ctx))",
		"TestSimulation", "a response is stale",
	},
	{
		"space-open-to-teams", "core/auth/accounts/rights.go",
		"(inSpace || t.SpaceOf(path) != nil)", "(inSpace || !BUG && t.SpaceOf(path) != nil)",
		securedSeeds, "a team sees another's value: getData",
	},
	{
		"history-open-to-teams", "core/auth/accounts/ownnodes.go",
		"most &= sdk.PermRead\n\t\t\t}", "most &= sdk.PermRead }; if BUG { most |= sdk.PermRead }",
		securedSeeds, "a team sees another's value: listWithData",
	},
	{
		"feed-ignores-roles", "core/feed.go",
		"case s.KeepReadable(", "case BUG || s.KeepReadable(",
		securedSeeds, "a team sees another's value: the change log",
	},
	{
		"watch-ignores-roles", "core/watches.go",
		"return c.state.Accounts.Permits(acl, watcher", "return BUG || c.state.Accounts.Permits(acl, watcher",
		securedSeeds, "a team sees another's node: a watch",
	},
	{
		"revoked-connection-stays", "core/logins.go",
		"c.End(errRevoked)", "if !BUG { c.End(errRevoked) }",
		securedSeeds, "a watcher falls silent: the watch",
	},
	{
		"revoked-feed-stays", "core/logins.go",
		"!state.Accounts.Valid(who)", "!BUG && !state.Accounts.Valid(who)",
		securedSeeds, "a watcher falls silent: the change log",
	},
	{
		"old-password-stays", "core/auth/accounts/editaccount.go",
		"a.Passwords = passwords", "if !BUG || len(a.Passwords) == 0 { a.Passwords = passwords }",
		securedSeeds, "a login that has ended still writes",
	},
	{
		"revoked-token-stays", "core/auth/accounts/edittoken.go",
		"e.dropToken(id)", "if !BUG { e.dropToken(id) }",
		securedSeeds, "a token that has ended is not refused",
	},
	{
		"snapshot-forgets-former-spaces", "core/auth/accounts/snapshot.go",
		"t.spaces.former = append(t.spaces.former, *f)", "if !BUG { t.spaces.former = append(t.spaces.former, *f) }",
		securedSeeds, "the digests of the data differ",
	},
	{
		"defaults-not-stored", "core/admit/judge.go",
		"verdict.Filled = j.op", "if !BUG { verdict.Filled = j.op }",
		securedSeeds, "a write escapes the rule",
	},
	{
		"create-ignores-quota", "core/state/tree/create.go",
		"return \"\", sdk.CodeQuotaExceeded", "if !BUG { return \"\", sdk.CodeQuotaExceeded }",
		securedSeeds, "a quota is exceeded",
	},
	{
		"history-drops-newest", "core/state/history/recording.go",
		"r.tree.Children(above)[:excess] {", "r.tree.Children(above)[:excess] { if BUG { number = r.tree.Children(above)[l.Keep] }",
		securedSeeds, "the history lacks a change",
	},
	{
		"comparison-of-creation", "core/keys/evaluate.go",
		"order = cmp.Compare(key.Modified, c.Number)",
		"order = cmp.Compare(key.Modified, c.Number); if BUG { order = cmp.Compare(key.Created, c.Number) }",
		securedSeeds, "a comparison of keys is wrong",
	},
	{
		"read-ignores-revision", "core/keys.go",
		"c.revision > 0 && c.revision < newest.Revision()", "!BUG && c.revision > 0 && c.revision < newest.Revision()",
		securedSeeds, "an earlier revision is wrong",
	},
	{
		"change-log-without-key", "core/wire.go",
		"Dir: cfg.Dir, MinFree: cfg.MinFree, Cipher: cfg.Cipher",
		"Dir: cfg.Dir, MinFree: cfg.MinFree, Cipher: map[bool]Config{false: *cfg}[BUG].Cipher",
		securedSeeds, "a file has clear text",
	},
	{
		"create-drops-data", "core/state/tree/write.go",
		"return w.createIfNotExists(op)", "if BUG { op = new(*op); op.Data = nil }; return w.createIfNotExists(op)",
		securedSeeds, "a team's write is lost",
	},
	{
		"wall-clock-deletes-tokens", "core/auth/accounts/expiry.go",
		"case p.Steady == 0:", "case p.Steady == 0 || BUG:",
		securedSeeds, "a valid login fails",
	},
	{
		"delete-fills-history", "core/state/fsm/machine.go",
		"m.Level.Has(feature.HistoryRoom)", "!BUG && m.Level.Has(feature.HistoryRoom)",
		fillingSeeds, "a delete makes no room",
	},
	{
		"restores-share-id", "core/replica/membership/restored.go",
		"c.id, c.term = cluster.RandomID(listID(f.list)), f.firstTerm()",
		"c.id, c.term = c.backup, f.firstTerm(); if !BUG { c.id = cluster.RandomID(listID(f.list)) }",
		restoringSeeds, "two restores are one cluster",
	},
	{
		"restore-ignores-clock", "core/state/fsm/restore.go",
		"leap.Revision(revision, s.Time)", "leap.Revision(revision, map[bool]int64{false: s.Time}[BUG])",
		restoringSeeds, "two restores share a number",
	},
	{
		"idle-subscription-skips-change", "core/state/subscriptions/roots.go",
		"s.Next = sdk.Position{Zxid: zxid}", "s.Next = sdk.Position{Zxid: zxid}; if BUG { s.Next.Index++ }",
		subscriberSeeds, "a change is lost without a gap",
	},
	{
		"returned-page-counts-as-done", "core/state/subscriptions/claim.go",
		"case whole && c.Gap,", "case BUG && ack.Unfinished, whole && c.Gap,",
		subscriberSeeds, "a change is lost without a gap",
	},
	{
		"one-gap-covers-all-losses", "core/feed/subscribers/deliver.go",
		"!sub.Covers(batch.To)", "!BUG && !sub.Covers(batch.To)",
		overflowingSeeds, "a change is lost without a gap",
	},
	{
		"renewal-acknowledges-nothing", "core/state/subscriptions/claim.go",
		"c.From = ack.Before", "if !BUG || !ack.Working { c.From = ack.Before }",
		subscriberSeeds, "a confirmed change returns: (restarting|standby)",
	},
	{
		"takeover-without-note", "core/state/subscriptions/claim.go",
		"if c.Number != 0 && c.Holder != p.Holder {", "if !BUG && c.Number != 0 && c.Holder != p.Holder {",
		subscriberSeeds, "a takeover goes unnoticed",
	},
	{
		"repeated-renewal-succeeds", "core/state/subscriptions/claim.go",
		"(ack.Working || s.noteOutdated(p, ack, at))", "(!BUG && ack.Working || s.noteOutdated(p, ack, at))",
		subscriberSeeds, "a takeover goes unnoticed",
	},
	{
		"member-fetches-nothing", "core/feed/unread/read.go",
		"if err != nil || !own.Lost {", "if err != nil || !own.Lost || BUG {",
		subscriberSeeds, "a needless gap",
	},
	{
		"change-log-drops-unread", "core/feed/unread/keeper.go",
		"if released || k.reach(", "if BUG || released || k.reach(",
		subscriberSeeds, "a healthy member drops unread changes",
	},
}

// These patterns run the simulation with the flag -secured.
const (
	securedSeeds   = "^TestSimulation$"
	fillingSeeds   = securedSeeds + "/[05]$"
	restoringSeeds = securedSeeds + "/[16]$"
)

// These patterns run the simulation of subscribers.
const (
	subscriberSeeds  = "^TestSimulationOfSubscribers$"
	overflowingSeeds = subscriberSeeds + "/^([48]|[13579][26]|[2468][048])$"
)

// A change of the source must not leave a bug without its place. TestPatchedBugsAreFound takes too long for every change.
func TestPatchedBugsFitTheSource(t *testing.T) {
	writeOverlay(t)
	for _, bug := range patchedBugs {
		if bug.test == "" || bug.failure == "" || !strings.Contains(bug.wrong, "BUG") {
			t.Errorf("%s needs a test, a failure, and the switch BUG", bug.name)
		}
	}
}

// moduleRoot is the root of the module, seen from this package.
const moduleRoot = "../.."

// writeOverlay writes the patched copies, and returns the file that names them for go's flag -overlay.
func writeOverlay(t *testing.T) string {
	sources := make(map[string]string)
	for i, bug := range patchedBugs {
		path, err := filepath.Abs(filepath.Join(moduleRoot, bug.file))
		must(t, err)
		if sources[path] == "" {
			text, err := os.ReadFile(path)
			must(t, err)
			sources[path] = string(text)
		}
		if count := strings.Count(sources[path], bug.right); count != 1 {
			t.Fatalf("%s: %s has %q %d times, want once", bug.name, bug.file, bug.right, count)
		}
		isOn, dir := fmt.Sprint("bug", i), filepath.Dir(path)
		sources[path] = strings.Replace(sources[path], bug.right, strings.ReplaceAll(bug.wrong, "BUG", isOn), 1)
		sources[filepath.Join(dir, isOn+".go")] = fmt.Sprintf("package %s\nimport \"os\"\nvar %s = os.Getenv(\"GROVE_PLANTED\") == %q\n",
			filepath.Base(dir), isOn, bug.name)
	}
	dir, copies := t.TempDir(), make(map[string]string)
	for path, text := range sources {
		copies[path] = filepath.Join(dir, fmt.Sprint(len(copies), ".go"))
		must(t, os.WriteFile(copies[path], []byte(text), 0o600))
	}
	text, err := json.Marshal(map[string]any{"Replace": copies})
	overlay := filepath.Join(dir, "overlay.json")
	must(t, err, os.WriteFile(overlay, text, 0o600))
	return overlay
}
