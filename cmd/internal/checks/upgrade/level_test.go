//go:build upgrade

package upgrade

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
)

var featureLevel = regexp.MustCompile(`(?m)^featureLevel=(\d+)$`)

// newRecord matches the reasons why the release stops at a record, or at an entry of the log, that it does not know.
const newRecord = `was it written by a newer version\?|envelope version \d+ is not known|a newer version of Grove wrote it`

// level is the feature level of the cluster.
func (s *server) level() string {
	s.t.Helper()
	m := featureLevel.FindStringSubmatch(s.word("conf"))
	if m == nil {
		s.t.Fatalf("%s does not tell the feature level", s.ID)
	}
	return m[1]
}

// awaitReleaseLevel raises a new cluster of the release to its level. It stays at level 1 if a member has answered late.
func (s *server) awaitReleaseLevel() {
	eventually(s.t, "the cluster has the level of the release", func() bool {
		return errorOf(s.try(s.version, "member", "upgrade")) == nil
	})
}

// keepLevel tries to confirm the upgrade while members run the release, which changes nothing.
func (c *clients) keepLevel(nodes []*server) {
	c.t.Helper()
	i := slices.IndexFunc(nodes, func(s *server) bool { return s.version == c.today })
	before := nodes[i].level()
	change := sdk.Reshape{Members: fmt.Sprintf("level=%d", core.FeatureLevel), Version: -1}
	_, _, err := nodes[i].dial(super).Reconfig(c.t.Context(), change)
	if after := nodes[i].level(); after != before || err == nil && after != fmt.Sprint(core.FeatureLevel) {
		c.t.Errorf("the feature level was %s and is %s while members run the release: %v", before, after, err)
	}
}

// confirm confirms the upgrade of a cluster. If that raises the feature level, a member that runs the release again ends,
// and the others continue.
func (c *clients) confirm(nodes []*server, follower *server) {
	c.t.Helper()
	for _, s := range nodes {
		s.restart(c.today)
	}
	before := c.server.level()
	c.server.command(c.today, "member", "upgrade")
	if after := c.server.level(); after != fmt.Sprint(core.FeatureLevel) {
		c.t.Fatalf("the feature level is %s after the confirmation", after)
	} else if after != before {
		// The follower's log must have the record that the release cannot read.
		eventually(c.t, follower.ID+" has the new level", func() bool { return follower.level() == after })
		follower.stop()
		follower.refuses(c.release, newRecord)
		c.goOn()
		follower.start(c.today)
	}
	c.goOn()
}

// The operator confirms the upgrade of a server, so the release cannot read all of its data any more. It names the reason
// and changes nothing: this version continues with all data. The first time the new record is in the log, the second time
// the snapshots have the new format too. The test runs if the release has a lower feature level.
func TestConfirmedUpgrade(t *testing.T) {
	t.Parallel()
	release, today := programs(t)
	s := newServer(t, "n1", "--nats.enabled=false", "--snapshot.entries=20", "--snapshot.interval=1s")
	s.start(release)
	s.awaitSnapshots()
	s.restart(today)
	before := s.level()
	s.command(release, "backup", "save", "before")
	s.command(release, "backup", "verify", "before")
	s.command(today, "member", "upgrade")
	if s.level() == before {
		t.Fatalf("the feature level stays %s", before)
	}
	checkOldBackupHost(s, release)
	for _, reason := range []string{newRecord, "no snapshot can be read|the snapshot has feature level"} {
		nodes := tree(t, s.dial(super))
		s.stop()
		s.refuses(release, reason)
		s.start(today)
		sameTree(t, today.name, tree(t, s.dial(super)), nodes)
		s.awaitSnapshots()
	}
}

// checkOldBackupHost checks that the release saves a backup at a higher level than its own, which only the server's program
// verifies.
func checkOldBackupHost(s *server, release *version) {
	s.command(release, "backup", "save", "after")
	s.command(s.version, "backup", "verify", "after")
	_, err := s.try(release, "backup", "verify", "after")
	if !regexp.MustCompile(newRecord).MatchString(fmt.Sprint(err)) {
		s.t.Errorf("the release verifies a backup of a higher level with %v, want %s", err, newRecord)
	}
}

// refuses starts a program that cannot read all data. It must give a reason that matches, and is killed then if it does not
// end by itself.
func (s *server) refuses(v *version, reason string) {
	s.t.Helper()
	before := len(s.readLog())
	s.launch(v)
	eventually(s.t, v.name+" says: "+reason, func() bool { return regexp.MustCompile(reason).MatchString(s.readLog()[before:]) })
	s.Kill()
}
