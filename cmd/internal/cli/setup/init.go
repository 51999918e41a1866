package setup

import (
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/setup/clusterdir"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// maxDays limits --days to less than the lifetime of an authority.
const maxDays = 3650

const defaultDir = "grove-cluster"

const memberHelp = "A member is [ID=]HOST[:PORT]. HOST is the name or IP address by which members and clients reach it. The IDs are n1, n2 and\n" +
	"so on. The ports are 2281 for ZooKeeper clients, 2888 for members, 4768 for HTTP, 9180 for monitoring and 4222 for NATS,\n" +
	"each one higher for every further member on the same host. With PORT they are five in a row, in this order. A cluster of\n" +
	"'grove init --etcd' has a sixth port, 2379 for etcd's clients."

// initializer holds what the commands share.
type initializer struct {
	out  *cli.Output
	dir  string // value of --dir
	days int    // value of --days
}

// Command returns the command init with its subcommands.
func Command(out *cli.Output) *cobra.Command {
	in := &initializer{out: out}
	var members []string
	var etcd bool
	settings := clusterdir.Settings{RequireLogin: true}
	cmd := &cobra.Command{
		Use:   "init --members HOST,HOST,HOST",
		Short: "Write the configuration, certificates and users of a secured cluster",
		Long: "Write a directory with all files of a secured cluster. Every port has TLS, every client must log in, and only the account\n" +
			"admin can create nodes below the root. Those nodes are private until a role or an ACL shares them.\n\n" +
			"  members/ID   copy it to the member's machine, and run 'grove serve --config DIR/koanf.yaml'\n" +
			"  users/NAME   a user's passwords, certificate, and profile for --profile\n" +
			"  authority    the keys that sign certificates: keep it away from the members\n\n" +
			memberHelp + "\n\n'grove manual security' has an example.",
		Example: "  grove init --members a.example.com,b.example.com,c.example.com\n  grove init --members localhost,localhost,localhost",
		Args:    cobra.NoArgs,
		RunE:    func(*cobra.Command, []string) error { return in.create(members, etcd, settings) },
	}
	cmd.Flags().StringSliceVar(&members, "members", nil, "the `HOSTS` of the members, separated by commas")
	cmd.Flags().BoolVar(&etcd, "etcd", false, "also serve etcd's clients: accounts, and the certificates of 'grove init add-client --etcd'")
	addSettingsFlags(cmd, &settings)
	cmd.PersistentFlags().StringVar(&in.dir, "dir", defaultDir, "the cluster's `DIR`")
	in.addDaysFlag(cmd)
	cmd.AddCommand(in.configureCommand(), in.addMemberCommand(), in.moveMemberCommand(), in.removeMemberCommand(), in.addUserCommand(),
		in.removeUserCommand(), in.addClientCommand(), in.renewCommand(), in.rotateCommand(), secretsCommand(out))
	return cmd
}

// addSettingsFlags adds the flags that init and configure share.
func addSettingsFlags(cmd *cobra.Command, s *clusterdir.Settings) {
	cmd.Flags().BoolVar(&s.Encrypt, "encrypt", false, "encrypt the members' data with the key in DIR/data.key, which is made if it is missing")
	cmd.Flags().BoolVar(&s.RequireLogin, "require-login", s.RequireLogin, "set auth.require_login: every client port requires a login")
	cmd.Flags().StringSliceVar(&s.Names, "name", nil, "add these `HOSTS`, such as a load balancer, to the members' certificates")
}

// dirFlag returns what a command in an advice needs to find the folder.
func (in *initializer) dirFlag() string {
	if in.dir == defaultDir {
		return ""
	}
	return " --dir " + quote(in.dir)
}

func (in *initializer) keyAdvice() string {
	return in.path(clusterdir.KeyFile) + " and the members' copies are secret. Keep a copy in a safe place: without it, the data is lost."
}

func (in *initializer) addDaysFlag(cmd *cobra.Command) {
	cmd.Flags().IntVar(&in.days, "days", 365, "new certificates are valid for this `NUMBER` of days")
}

// options checks the shared flags.
func (in *initializer) options() (clusterdir.Options, error) {
	switch {
	case in.days < 1 || in.days > maxDays:
		return clusterdir.Options{}, fmt.Errorf("init: --days must be from 1 to %d", maxDays)
	case in.dir == "":
		return clusterdir.Options{}, errors.New("init: --dir is empty")
	}
	now := time.Now()
	return clusterdir.Options{Dir: in.dir, Now: now, Until: now.AddDate(0, 0, in.days)}, nil
}

// create writes a new folder, and prints its members and the next steps.
func (in *initializer) create(hosts []string, etcd bool, settings clusterdir.Settings) error {
	if len(hosts) == 0 {
		return errors.New("init: name the hosts of the members, as in --members a.example.com,b.example.com,c.example.com")
	}
	opts, err := in.options()
	if err != nil {
		return err
	}
	if !settings.RequireLogin {
		settings.Patch, _ = config.ParseDocument("--require-login", []byte("auth.require_login: null"))
	}
	opts.Etcd, opts.Settings = etcd, settings
	members, err := clusterdir.Create(opts, hosts)
	if err != nil {
		return cli.Fail(fmt.Errorf("init: %w", err))
	}
	in.warnIfEven(len(members))
	authority, _ := clusterdir.CertificatePaths(clusterdir.Superuser)
	certificates, err := pemfile.Certificates(in.path(authority))
	if err != nil {
		return cli.Fail(fmt.Errorf("init: %w", err))
	}
	fingerprint := cli.Fingerprint(certificates[0])
	profile := in.path(clusterdir.ProfilePath(clusterdir.Superuser))
	text := in.memberTable(members...) + "\n" +
		"Copy each member's directory to its host, and start it there:\n  grove serve --config " + quote(in.path(clusterdir.ConfigPath(members[0].ID))) + "\n" +
		"Then work as the administrator:\n  export GROVE_PROFILE=" + quote(profile) + "\n" + in.etcdAdvice(members, clusterdir.Superuser) +
		"Other users need only the password of their account:\n  grove login " + quote(members[0].Address(members[0].Ports.ZooKeeper)) +
		" --fingerprint " + fingerprint + "\n" +
		"These files are secret, so keep them out of version control:\n" +
		"  " + in.path("authority") + ": all of it; keep it to yourself\n" +
		"  " + in.path("members") + ": member.pem, first-admin.json, users, nats-users.conf\n" +
		"  " + in.path("users") + ": client.pem, login, nats.login\n"
	if settings.Encrypt {
		text += "  " + in.keyAdvice() + "\n"
	}
	text += "The certificates expire on " + opts.Until.Format(time.DateOnly) + "; 'grove init renew' makes new ones."
	return cli.Fail(in.out.Print(text, struct {
		Members     []clusterdir.Member `json:"members"`
		Profile     string              `json:"profile"`
		Fingerprint string              `json:"fingerprint"`
	}{members, profile, fingerprint}))
}

// etcdAdvice returns the lines that prepare etcdctl for a user, or "" if the members have no port for it.
func (in *initializer) etcdAdvice(members []clusterdir.Member, user string) string {
	var urls []string
	for _, m := range members {
		if url := m.EtcdURL(); url != "" {
			urls = append(urls, url)
		}
	}
	if urls == nil {
		return ""
	}
	authority, certificate := clusterdir.CertificatePaths(user)
	return fmt.Sprintf("For etcdctl:\n  export ETCDCTL_ENDPOINTS=%s ETCDCTL_CACERT=%s\n  export ETCDCTL_CERT=%s ETCDCTL_KEY=%[3]s\n",
		quote(strings.Join(urls, ",")), quote(in.path(authority)), quote(in.path(certificate)))
}

// warnIfEven warns of a number of members of which one adds no safety.
func (in *initializer) warnIfEven(members int) {
	if members%2 == 0 {
		fmt.Fprintf(in.out.Stderr, "warning: %d members tolerate no more failures than %d, because %d of them must run; 'grove init add-member' adds another\n",
			members, members-1, members/2+1)
	}
}

// memberTable returns a table with the folders and addresses of members.
func (in *initializer) memberTable(members ...clusterdir.Member) string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "FOLDER\tCLIENTS\tPEERS\tCONSOLE\tADMIN\tNATS")
	if members[0].Ports.Etcd != 0 {
		fmt.Fprint(table, "\tETCD")
	}
	for _, m := range members {
		fmt.Fprintf(table, "\n%s\t%s\t%d\thttps://%s\t%d\t%d", filepath.Dir(in.path(clusterdir.ConfigPath(m.ID))),
			m.Address(m.Ports.ZooKeeper), m.Ports.Peer, m.Address(m.Ports.HTTP), m.Ports.Admin, m.Ports.NATS)
		if m.Ports.Etcd != 0 {
			fmt.Fprintf(table, "\t%d", m.Ports.Etcd)
		}
	}
	fmt.Fprintln(table)
	_ = table.Flush() // a strings.Builder cannot fail
	return text.String()
}

// path returns the path of a file in the cluster's folder.
func (in *initializer) path(name string) string {
	return filepath.Join(in.dir, filepath.FromSlash(name))
}

var shellWord = regexp.MustCompile(`^[\w./:-]+$`)

// quote makes a path one word of a shell.
func quote(path string) string {
	if shellWord.MatchString(path) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
