package data

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/setup/clusterdir"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// restoreTarget holds the flags that say which data directory a restore writes, and for which member.
type restoreTarget struct {
	file            string // of --for
	dir, node, list string

	members    []cluster.Member // of the new cluster
	configured []cluster.Member // cluster.members in the file, with which the member must be able to start

	// The member's files give the voters, unless --members does. Then these fields stay empty.
	lists    [][]cluster.Member // the voters that the files know; the last list is the newest
	fromInit bool               // 'grove init' has kept the lists current
	since    time.Time          // the lists lack the voters before this time
	observer bool               // the member joins the restored voters without data
	self     cluster.Member
	join     []string // cluster.join
}

func (t *restoreTarget) addFlags(cmd *cobra.Command) {
	restoreFlags(cmd, &t.dir, &t.node, &t.list)
	cmd.Flags().StringVar(&t.file, "for", "", "restore for the member with this settings `FILE`, which gives --config, and the defaults of --data, --node and --members")
}

// isImplied reports whether the member is alone only because no flag names the voters.
func (t *restoreTarget) isImplied() bool { return t.file == "" && t.list == "" }

// resolve checks the flags, and takes the values that they leave out from the member's settings.
func (t *restoreTarget) resolve(flags *pflag.FlagSet) (err error) {
	if flags.Changed("for") {
		err = t.readSettings(flags)
	}
	if err == nil && t.lists == nil {
		t.members, err = restoredMembers(t.node, t.list)
	}
	return err
}

func (t *restoreTarget) readSettings(flags *pflag.FlagSet) error {
	switch {
	case t.file == "": // a variable of a script is not set
		return errors.New("--for is empty")
	case flags.Changed("config"):
		return errors.New("give --for or --config, not both: --for also reads the keys")
	}
	cfg, err := config.Load(config.Sources{File: t.file, Environ: os.Environ()})
	if err != nil {
		return err
	}
	if !flags.Changed("data") {
		t.dir = cfg.DataDir
	}
	if !flags.Changed("node") {
		t.node = cfg.NodeID
	}
	t.configured = clusterMembers(cfg.Members)
	if !flags.Changed("members") {
		err = t.readVoters(cfg)
	}
	return cmp.Or(err, flags.Set("config", t.file))
}

const sameMembersAdvice = "give today's voters in the same --members on every machine, also where a restore has succeeded"

// readVoters takes the voters of the new cluster from the files of 'grove init', or else from cluster.members.
func (t *restoreTarget) readVoters(cfg config.Config) error {
	lists, since, err := clusterdir.VoterLists(t.file)
	if err != nil {
		return err
	}
	self := config.Member{ID: cfg.NodeID, Addr: cfg.Listen.Peer}
	if i := slices.IndexFunc(cfg.Members, func(m config.Member) bool { return m.ID == self.ID }); i >= 0 {
		self = cfg.Members[i]
	}
	t.fromInit, t.since, t.observer = lists != nil, since, cfg.Cluster.Observer
	t.self, t.join = cluster.Member{ID: self.ID, Addr: self.Addr}, cfg.Cluster.Join
	switch {
	case t.fromInit:
	case len(cfg.Members) > 1:
		lists = append(lists, cfg.Members)
	default:
		lists = append(lists, []config.Member{self})
	}
	for _, list := range lists {
		t.lists = append(t.lists, clusterMembers(list))
	}
	t.members = t.lists[len(t.lists)-1]
	isSelf := func(m cluster.Member) bool { return m.ID == self.ID && strings.EqualFold(m.Addr, self.Addr) }
	if !t.observer && !slices.ContainsFunc(t.members, isSelf) {
		return fmt.Errorf("restore: %s=%s is not among the voters of 'grove init', %s: use the directory of a current member, or %s",
			self.ID, self.Addr, joinMembers(t.members), sameMembersAdvice)
	}
	isJoined := func(m cluster.Member) bool { return slices.Contains(cfg.Cluster.Join, m.Addr) }
	if t.observer && t.fromInit && !slices.ContainsFunc(t.members, isJoined) {
		return fmt.Errorf("restore: the observer %s needs no restore, but cannot join: put the addresses of %s into its cluster.join",
			self.ID, joinMembers(t.members))
	}
	return nil
}

var (
	errOtherMembers = errors.New("the member's files may not have today's voters")
	errJoinsLater   = errors.New("needs no restore")
)

// chooseMembers implements offline.Source.ChooseMembers. All machines must choose the same voters, so it refuses if the
// backup or the server's note shows that the member's files are outdated.
func (t *restoreTarget) chooseMembers(saved []cluster.Member, at time.Time) (members, configured []cluster.Member, err error) {
	known := countIn(slices.Concat(t.lists...), saved)
	joins := len(slices.DeleteFunc(slices.Clone(saved), func(m cluster.Member) bool { return !slices.Contains(t.join, m.Addr) }))
	isOther := func(m cluster.Member) bool { return !hasID(t.members, m.ID) }
	switch {
	case t.fromInit && (t.knows(saved) || known == 0): // 0: the backup of another cluster
	case t.fromInit && known == len(saved) && 2*known > len(t.members): // the backup was saved between two changes
	case t.fromInit && at.Before(t.since): // the backup is older than the lists
	case t.fromInit:
		return nil, nil, t.refuse("the backup", saved)

	// Without the list of 'grove init', the voters of the backup are all that the machines have in common.
	case len(t.join) == 0 && known == 0 && (len(t.members) > 1 || len(saved) <= 1): // the backup of another cluster
	case len(t.join) == 0 && len(saved) == len(t.members) && !slices.ContainsFunc(saved, isOther):
		t.members, t.configured = saved, nil // the members try both addresses of a voter that has moved
	case slices.Contains(saved, t.self) && (len(t.join) > 0 || len(t.members) > 1):
		t.members = saved
	case 2*joins > len(saved) && !hasID(saved, t.node): // it has joined after the backup
		// Without a note, only the first member to join can assume that the backup's voters are left.
		if last, _, _ := t.lastVoters(); countIn(last, saved) == 0 && (len(last) > 0 || joins < len(t.join)) {
			return nil, nil, fmt.Errorf("%w. If %d of the backup's voters are left and can be restored, start %s without a restore instead",
				t.refuse("the backup", saved), len(saved)/2+1, t.node)
		}
		t.members = saved
		err = fmt.Errorf("%s %w: it joins when %d of the backup's voters %s are restored and run. Then remove those that are gone "+
			"with 'grove member remove'", t.node, errJoinsLater, len(saved)/2+1, joinMembers(saved))
	default:
		return nil, nil, t.refuse("the backup", saved)
	}
	return t.members, t.configured, cmp.Or(t.checkLastVoters(), err)
}

// lastVoters reads the server's note.
func (t *restoreTarget) lastVoters() (voters []cluster.Member, file string, err error) {
	file = config.LastVotersFile(t.file, t.node)
	lists, err := clusterdir.ReadVoterLists(file)
	return clusterMembers(slices.Concat(lists...)), file, err
}

// checkLastVoters compares the new cluster with the server's note, which can be newer than the backup.
func (t *restoreTarget) checkLastVoters() error {
	last, file, err := t.lastVoters()
	if left := countIn(last, t.members); left == 0 || t.fromInit && t.knows(last) || !t.fromInit && 2*left > len(t.members) {
		return err
	}
	isOther := func(m cluster.Member) bool { return !hasID(t.members, m.ID) }
	if note, err := os.Stat(file); err == nil && note.ModTime().Before(t.since) && !slices.ContainsFunc(last, isOther) {
		return nil // the voters have moved since, and the lists lack their earlier addresses
	}
	return t.refuse("the server's note "+file, last)
}

// knows reports whether the member's files have a list with exactly these voters.
func (t *restoreTarget) knows(voters []cluster.Member) bool {
	same := func(l []cluster.Member) bool { return len(l) == len(voters) && countIn(l, voters) == len(l) }
	return slices.ContainsFunc(t.lists, same)
}

func (t *restoreTarget) refuse(source string, voters []cluster.Member) error {
	cure := "copy the member's current directory from grove-cluster"
	if !t.fromInit {
		cure = "let 'grove init configure' write the file voters, and " + cure
	}
	return fmt.Errorf("%w: before you start any member, %s, or %s. The files have --members %s, and %s has --members %s",
		errOtherMembers, cure, sameMembersAdvice, joinMembers(t.lists[len(t.lists)-1]), source, joinMembers(voters))
}

func hasID(list []cluster.Member, id string) bool {
	return slices.ContainsFunc(list, func(m cluster.Member) bool { return m.ID == id })
}

// countIn returns how many of the members are in a list.
func countIn(list, members []cluster.Member) int {
	return len(slices.DeleteFunc(slices.Clone(members), func(m cluster.Member) bool { return !slices.Contains(list, m) }))
}

func clusterMembers(configured []config.Member) (members []cluster.Member) {
	for _, m := range configured {
		members = append(members, cluster.Member{ID: m.ID, Addr: m.Addr})
	}
	return members
}

// joinMembers returns a value for --members.
func joinMembers(members []cluster.Member) string {
	var list []string
	for _, m := range members {
		list = append(list, m.ID+"="+m.Addr)
	}
	return strings.Join(list, ",")
}
