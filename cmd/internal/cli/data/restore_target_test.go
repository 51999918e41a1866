package data

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/setup/clusterdir"
)

const (
	founders = "n1=a:2888,n2=b:2888,n3=c:2888"
	replaced = "n1=a:2888,n4=d:2888,n5=e:2888"
	outdated = "may not have today's voters"
)

// keptDirectory is a directory of 'grove init'.
type keptDirectory struct {
	*testing.T
	clusterdir.Options
	saved time.Time // of the backups
}

func initCluster(t *testing.T, hosts ...string) keptDirectory {
	k := keptDirectory{t, clusterdir.Options{Dir: t.TempDir(), Now: time.Now(), Until: time.Now().Add(time.Hour)}, time.Now().Add(time.Minute)}
	_, err := clusterdir.Create(k.Options, hosts)
	k.must(err)
	return k
}

func (k keptDirectory) must(err error) {
	if k.Helper(); err != nil {
		k.Fatal(err)
	}
}

func (k keptDirectory) change(edit func(*clusterdir.Folder) error) {
	k.Helper()
	_, err := clusterdir.Change(k.Options, edit)
	k.must(err)
}

func (k keptDirectory) add(member string, observer bool) {
	k.change(func(f *clusterdir.Folder) error {
		_, err := f.AddMember(member, clusterdir.Joining{Observer: observer})
		return err
	})
}

func (k keptDirectory) replace(old, member string) {
	k.change(func(f *clusterdir.Folder) error { return f.RemoveMember(old) })
	k.add(member, false)
}

func (k keptDirectory) member(id string) string { return filepath.Join(k.Dir, "members", id) }

// install copies the directory of a member to its machine.
func (k keptDirectory) install(id string) string {
	dir := k.TempDir()
	k.must(os.CopyFS(dir, os.DirFS(k.member(id))))
	return dir
}

// expect checks the voters for which the member in dir restores a backup, or a part of the error.
func (k keptDirectory) expect(dir, saved, want string) {
	k.Helper()
	var target restoreTarget
	cmd := new(cobra.Command)
	target.addFlags(cmd)
	addKeyFlags(cmd)
	voters, err := config.ParseMembers(saved)
	k.must(errors.Join(err, cmd.Flags().Set("for", filepath.Join(dir, "koanf.yaml"))))
	if err = target.resolve(cmd.Flags()); err == nil && !target.observer {
		if err = target.checkServer(target.file); err == nil {
			_, _, err = target.chooseMembers(clusterMembers(voters), k.saved)
		}
	}
	got := joinMembers(target.members)
	if target.observer {
		got = "observer"
	}
	if err == nil && got != want || err != nil && (strings.Contains(want, "=") || !strings.Contains(fmt.Sprint(err), want)) {
		k.Errorf("%s with a backup of %s: got %q and the error %v, want %q", dir, saved, got, err, want)
	}
}

func TestAllMachinesRestoreForTodaysVoters(t *testing.T) {
	k := initCluster(t, "a", "b", "c")
	k.replace("n2", "n4=d")
	k.add("o1=o", true)
	k.replace("n3", "n5=e")
	expectOnAll := func(want string) {
		t.Helper()
		for _, saved := range []string{founders, "n1=a:2888,n3=c:2888", "n1=a:2888,n3=c:2888,n4=d:2888,n5=e:2888", replaced, "x1=x:1", ""} {
			for id, want := range map[string]string{"n1": want, "n4": want, "n5": want, "o1": "observer"} {
				k.expect(k.member(id), saved, want)
				k.expect(k.install(id), saved, want)
			}
		}
	}
	expectOnAll(replaced)
	k.expect(k.member("n2"), founders, "is not among the voters")
	k.change(func(f *clusterdir.Folder) error { return f.MoveMembers([]string{"n4=f"}) })
	expectOnAll("n1=a:2888,n4=f:2888,n5=e:2888")

	// The operator has moved the observer's directory to its machine, and kept no copy.
	k.must(os.RemoveAll(k.member("o1")))
	k.expect(k.member("n1"), replaced, "n1=a:2888,n4=f:2888,n5=e:2888")
}

func TestRestoreRefusesFilesThatAreOlderThanTheBackup(t *testing.T) {
	k := initCluster(t, "a", "b", "c")
	machine := k.install("n1")
	for _, saved := range []string{replaced, "n1=a:2888", "n1=a:2888,n2=moved:2888,n3=c:2888"} {
		k.expect(machine, saved, outdated)
	}
}

func TestRestoreWithoutTheFileOfVoters(t *testing.T) {
	k := initCluster(t, "a", "b", "c")
	first := k.install("n1")
	k.replace("n2", "n4=d")
	k.replace("n3", "n5=e")

	// Release 0.9.0 wrote no such file, and left the founders' settings as they were.
	settings, err := os.ReadFile(filepath.Join(first, "koanf.yaml"))
	k.must(errors.Join(err, os.WriteFile(filepath.Join(k.member("n1"), "koanf.yaml"), settings, 0o600)))
	for _, dir := range []string{first, k.member("n1"), k.member("n4"), k.member("n5"), filepath.Join(k.Dir, "authority")} {
		k.must(os.Remove(filepath.Join(dir, "voters")))
	}
	for _, saved := range []string{founders, replaced} {
		k.expect(k.member("n1"), saved, replaced)
		k.expect(k.member("n4"), saved, replaced)
	}
	k.expect(k.install("n5"), founders, outdated)
	k.expect(k.install("n5"), replaced, replaced)
	k.expect(first, founders, founders)
	k.expect(first, "n1=x:1,n2=y:1,n3=z:1", founders)
	k.expect(first, replaced, replaced)
	k.expect(first, "n1=a:2888,n2=moved:2888,n3=c:2888", "n1=a:2888,n2=moved:2888,n3=c:2888")
	k.expect(first, "n2=b:2888,n3=c:2888", outdated)
	k.note(first, "n1", replaced)
	k.expect(first, founders, outdated)

	k.change(func(*clusterdir.Folder) error { return nil })
	k.expect(k.install("n4"), founders, replaced)
	if cfg, err := config.Load(config.Sources{File: filepath.Join(k.member("n1"), "koanf.yaml")}); len(cfg.Cluster.Join) != 2 {
		t.Errorf("the first change leaves n1 with cluster.join %q: %v", cfg.Cluster.Join, err)
	}
}

// Release 0.9.0 restored these directories without --members.
func TestRestoreAfterOneReplacementWithoutTheFileOfVoters(t *testing.T) {
	const today = "n1=a:2888,n2=b:2888,n4=d:2888"
	k := initCluster(t, "a", "b", "c")
	n1 := k.install("n1")
	k.replace("n3", "n4=d")
	n4 := k.install("n4")
	k.must(errors.Join(os.Remove(filepath.Join(n1, "voters")), os.Remove(filepath.Join(n4, "voters"))))
	for range 2 {
		k.expect(n1, today, today)
		k.expect(n4, today, today)
		k.expect(n1, founders, founders)
		k.expect(n4, founders, "n4 needs no restore")
		k.note(n1, "n1", today)
		k.note(n4, "n4", today)
	}
	k.note(n4, "n4", "n4=d:2888,n5=e:2888,n6=f:2888")
	k.expect(n4, founders, "If 2 of the backup's voters are left")
}

// Only its note shows the second new member that no voter of the backup was replaced.
func TestRestoreAfterGrowthWithoutTheFileOfVoters(t *testing.T) {
	k := initCluster(t, "a", "b", "c")
	k.add("n4=d", false)
	k.add("n5=e", false)
	n5 := k.install("n5")
	k.must(os.Remove(filepath.Join(n5, "voters")))
	k.expect(n5, founders, "If 2 of the backup's voters are left")
	k.note(n5, "n5", founders+",n4=d:2888,n5=e:2888")
	k.expect(n5, founders, "n5 needs no restore")
	k.note(n5, "n5", replaced)
	k.expect(n5, founders, outdated)
}

// The members have moved while the cluster was down, so the backup and the note have addresses that no list has.
func TestRestoreAfterAMoveWithoutTheFileOfVoters(t *testing.T) {
	k := initCluster(t, "a", "b", "c")
	k.change(func(f *clusterdir.Folder) error { return f.MoveMembers([]string{"n2=x", "n3=y"}) })
	k.must(os.Remove(filepath.Join(k.Dir, "authority", "voters")))
	k.saved = k.Now.Add(-time.Second)
	for last, want := range map[string]string{founders: "n1=a:2888,n2=x:2888,n3=y:2888", replaced: outdated} {
		k.note(k.member("n1"), "n1", last)
		k.expect(k.member("n1"), founders, want)
	}
}

// Release 0.9.0 has grown a cluster from one member, and has replaced two. No file has the voters of the backup.
func TestRestoreOfABackupThatIsOlderThanTheFileOfVoters(t *testing.T) {
	k := initCluster(t, "a")
	k.add("n2=b", false)
	k.add("n3=c", false)
	k.replace("n2", "n4=d")
	k.replace("n3", "n5=e")
	for _, dir := range []string{k.member("n1"), k.member("n4"), k.member("n5"), filepath.Join(k.Dir, "authority")} {
		k.must(os.Remove(filepath.Join(dir, "voters")))
	}
	k.saved = k.Now.Add(-time.Second)
	k.expect(k.install("n5"), founders, "let 'grove init configure' write")
	k.expect(k.member("n5"), founders, replaced)
	for range 2 {
		k.change(func(*clusterdir.Folder) error { return nil })
		for _, id := range []string{"n1", "n4", "n5"} {
			k.expect(k.install(id), founders, replaced)
		}
		k.Now = k.Now.Add(time.Minute)
	}
	k.saved = k.saved.Add(2 * time.Second)
	k.expect(k.install("n1"), "n1=a:2888,n6=f:2888,n7=g:2888", outdated)
}

// note writes what the server of the member in dir notes about its cluster.
func (k keptDirectory) note(dir, id, voters string) {
	k.must(os.WriteFile(config.LastVotersFile(filepath.Join(dir, "koanf.yaml"), id), []byte(voters), 0o600))
}

// No machine has got a file since its installation, and the backup is older than all changes.
func TestRestoreRefusesFilesThatAreOlderThanTheServersNote(t *testing.T) {
	k := initCluster(t, "a", "b", "c")
	n1 := k.install("n1")
	k.replace("n2", "n4=d")
	n4 := k.install("n4")
	k.replace("n3", "n5=e")
	for id, dir := range map[string]string{"n1": n1, "n4": n4} {
		k.note(dir, id, replaced)
		k.expect(dir, founders, outdated)
	}
	k.note(n1, "n1", "n1=a:2888,n2=b:2888")
	k.expect(n1, founders, outdated)

	current := k.install("n1")
	for _, last := range []string{replaced, founders, "x1=x:1,x2=y:1"} {
		k.note(current, "n1", last)
		k.expect(current, founders, replaced)
	}
}
