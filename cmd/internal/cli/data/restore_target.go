package data

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/core/replica/cluster"
)

// restoreTarget holds the flags that say which data directory a restore writes, and for which member.
type restoreTarget struct {
	file            string // of --for
	dir, node, list string

	members    []cluster.Member // of the new cluster
	configured []cluster.Member // cluster.members in the file, with which the member must be able to start

	guessed bool     // members come from the file, until chooseMembers has seen the backup
	join    []string // cluster.join in the file
}

func (t *restoreTarget) addFlags(cmd *cobra.Command) {
	restoreFlags(cmd, &t.dir, &t.node, &t.list)
	cmd.Flags().StringVar(&t.file, "for", "", "restore for the member with this settings `FILE`, which gives --config, and the defaults of --data, --node and --members")
}

// resolve checks the flags, and takes the values that they leave out from the member's settings.
func (t *restoreTarget) resolve(flags *pflag.FlagSet) (err error) {
	if flags.Changed("for") {
		err = t.readSettings(flags)
	}
	if err == nil {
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
		if service := otherServiceDir(t.file, t.dir); service != "" {
			return fmt.Errorf("restore: %s: name the right directory with --data", describeServiceDir(t.dir, service))
		}
	}
	if !flags.Changed("node") {
		t.node = cfg.NodeID
	}
	for _, m := range cfg.Members {
		t.configured = append(t.configured, cluster.Member{ID: m.ID, Addr: m.Addr})
	}
	if !flags.Changed("members") {
		t.list = cmp.Or(joinMembers(t.configured), t.node+"="+cfg.Listen.Peer)
		t.guessed, t.join = true, cfg.Cluster.Join
	}
	return flags.Set("config", t.file)
}

var (
	errOtherMembers = errors.New("the settings do not list the members that the cluster had")
	errJoinsLater   = errors.New("needs no restore")
)

// chooseMembers returns the members of the new cluster, and the list that the member is to ignore in its settings. Every
// machine must get the same members, and no machine can tell whether its settings or the backup are newer. So the voters of
// the backup count, unless the settings list as many members, all at new addresses. If only some voters have moved, the
// members try both addresses when they start.
func (t *restoreTarget) chooseMembers(voters []cluster.Member) (members, ignored []cluster.Member, err error) {
	named := func(list []cluster.Member, id string) int {
		return slices.IndexFunc(list, func(m cluster.Member) bool { return m.ID == id })
	}
	same, allMoved, reachable := len(voters) == len(t.members), true, 0
	for _, voter := range voters {
		same = same && named(t.members, voter.ID) >= 0
		allMoved = allMoved && !slices.Contains(t.members, voter)
		if slices.Contains(t.join, voter.Addr) {
			reachable++
		}
	}
	joined, isVoter := len(t.join) > 0, slices.Contains(voters, t.members[named(t.members, t.node)])
	switch {
	case !joined && (allMoved && (same || len(voters) > 1 && len(voters) == len(t.members)) || len(voters) == 0):
	case !joined && same:
		t.members = voters
		return voters, nil, nil
	case isVoter && (joined || len(t.members) > 1):
		t.members = voters
	case named(voters, t.node) < 0 && 2*reachable > len(voters):
		return nil, nil, fmt.Errorf("%s %w: it joins the voters of the backup when they run, and a majority of them must be left. Restore %s "+
			"first, and remove those that are gone with 'grove member remove'", t.node, errJoinsLater, joinMembers(voters))
	default:
		return nil, nil, fmt.Errorf("%w: give the same list of today's voters on each machine, also where a restore has succeeded. "+
			"The settings have %s, and the backup has --members %s", errOtherMembers, joinMembers(t.members), joinMembers(voters))
	}
	return t.members, t.configured, nil
}

// joinMembers returns a value for --members.
func joinMembers(members []cluster.Member) string {
	var list []string
	for _, m := range members {
		list = append(list, m.ID+"="+m.Addr)
	}
	return strings.Join(list, ",")
}
