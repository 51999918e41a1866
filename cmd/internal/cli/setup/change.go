package setup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/setup/clusterdir"
)

const reloadAdvice = "Copy the members' files to their hosts, and reload the members with 'systemctl reload grove' or SIGHUP."

const listsAdvice = "Copy the members' files that have changed to their hosts. The running members need no restart."

const hostEditsAdvice = "If you have edited a koanf.yaml on its host, first copy it and its key file back, and repeat this command."

// change returns a RunE function that lets edit change the folder. It prints the files with a new content, and then
// the advice that edit has returned.
func (in *initializer) change(edit func(f *clusterdir.Folder, args []string) (advice string, err error)) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		opts, err := in.options()
		if err != nil {
			return err
		}
		advice, warnings := "", []string(nil)
		written, err := clusterdir.Change(opts, func(f *clusterdir.Folder) (err error) {
			advice, err = edit(f, args)
			warnings = f.Warnings()
			return err
		})
		if err != nil {
			return cli.Fail(fmt.Errorf("init %s: %w", cmd.Name(), err))
		}
		for _, warning := range warnings {
			fmt.Fprintln(in.out.Stderr, "warning:", warning)
		}
		var text strings.Builder
		paths := []string{}
		for _, name := range written {
			paths = append(paths, in.path(name))
			fmt.Fprintln(&text, "wrote", in.path(name))
		}
		if slices.ContainsFunc(written, clusterdir.IsJobFile) {
			advice += "\nCopy the backup job's new files to its machine, and restart grove-follow if it runs there."
		}
		return cli.Fail(in.out.Print(text.String()+advice, map[string][]string{"written": paths}))
	}
}

func (in *initializer) addMemberCommand() *cobra.Command {
	var how clusterdir.Joining
	cmd := &cobra.Command{
		Use: "add-member [ID=]HOST[:PORT]", Short: "Write the directory of a member that joins the cluster when it starts",
		Long: "Write the directory of a member that joins the cluster when it starts. It gets the settings and keys of the other members.\n" +
			"The command refuses if they differ in a setting that protects data. It also updates their lists of members, so\n" +
			"start a new cluster before you add a member.\n\n" + memberHelp,
		Args: cli.RangeArgs(1, 1),
		RunE: in.change(func(f *clusterdir.Folder, args []string) (string, error) {
			m, err := f.AddMember(args[0], how)
			if err != nil {
				return "", err
			}
			in.warnIfEven(len(f.Voters()))
			advice := in.memberTable(m) + "Copy the directory to its host, and start it there:\n  grove serve --config " + quote(in.path(clusterdir.ConfigPath(m.ID)))
			return advice + "\n" + listsAdvice +
				"\nIf you have edited a koanf.yaml on its host, the new member lacks that edit: add it with 'grove init configure'.", nil
		}),
	}
	cmd.Flags().BoolVar(&how.Observer, "observer", false, "the member serves clients, and has no vote")
	cmd.Flags().StringVar(&how.Like, "like", "", "take the settings and keys of this `MEMBER` alone")
	in.addDaysFlag(cmd)
	return cmd
}

func (in *initializer) moveMemberCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "move-member ID=HOST[:PORT]...", Short: "Change the addresses of members in all settings, certificates and profiles",
		Long: "Change the addresses of members in all settings, certificates and profiles. Without PORT, a member keeps its ports.\n" +
			"The directory must have the same voters as 'grove member list'. 'grove manual cluster-reference' has the steps.",
		Example: "  grove init move-member n1=10.0.1.1 n2=10.0.1.2 n3=10.0.1.3", Args: cobra.MinimumNArgs(1),
		RunE: in.change(func(f *clusterdir.Folder, args []string) (string, error) {
			return "The settings now list the voters " + strings.Join(f.Voters(), ", ") + ". No member starts unless 'grove member list' has the same\n" +
				"voters. If a member has never joined, run 'grove init remove-member', repeat a move, and then add that member again.\n" +
				"Stop the members that move, and take their data directories along. Copy every member's directory to its host.\n" +
				"Start the members that moved, and then restart the others one at a time.\n" +
				"Give the new addresses to the clients.\n" +
				hostEditsAdvice, f.MoveMembers(args)
		}),
	}
	in.addDaysFlag(cmd)
	return cmd
}

func (in *initializer) configureCommand() *cobra.Command {
	var s clusterdir.Settings
	cmd := &cobra.Command{
		Use: "configure [FILE]", Short: "Change settings of all members", Args: cli.RangeArgs(0, 1),
		Long: "Merge a partial koanf.yaml into the configuration of each member. The members' other settings stay. A list replaces the\n" +
			"old list, and null restores the default. The FILE - means standard input. Members that you add later get the same settings.",
		Example: "  grove init configure settings.yaml\n  echo 'log.level: debug' | grove init configure -\n  grove init configure --encrypt",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) == 1 {
				if s.Patch, err = readPatch(args[0], cmd.InOrStdin()); err != nil {
					return cli.Fail(fmt.Errorf("init configure: %w", err))
				}
			} else if !s.Encrypt && !s.RequireLogin && len(s.Names)+len(s.Copy) == 0 {
				return errors.New("init configure: name a file with settings, or give --encrypt, --require-login, --name or --copy")
			}
			return in.change(func(f *clusterdir.Folder, _ []string) (string, error) {
				if err := f.Configure(s); err != nil {
					return "", err
				}
				advice := applyAdvice(f.NeedRestart()) + "\n" + hostEditsAdvice
				if s.Encrypt {
					advice += "\nNever overwrite a data.key that a host already has: its data needs that key.\n" + in.keyAdvice()
				}
				return advice, nil
			})(cmd, args)
		},
	}
	addSettingsFlags(cmd, &s)
	cmd.Flags().StringArrayVar(&s.Copy, "copy", nil, "copy this `FILE` to each member, whose settings name it as $CONFIG_DIR/NAME; can be repeated")
	cmd.Flags().StringVar(&s.Only, "member", "", "change only this `MEMBER`")
	in.addDaysFlag(cmd)
	return cmd
}

// applyAdvice says how running members get new settings. needRestart lists the changes that a reload does not apply.
func applyAdvice(needRestart []string) string {
	if len(needRestart) == 0 {
		return reloadAdvice
	}
	return "Copy the members' files to their hosts, and restart the members one at a time, for the change of " + strings.Join(needRestart, ", ") + "."
}

// readPatch reads a partial configuration from a file, or from stdin if the name is "-".
func readPatch(name string, stdin io.Reader) (_ *config.Document, err error) {
	var data []byte
	if name == "-" {
		data, err = io.ReadAll(stdin)
	} else {
		data, err = os.ReadFile(name)
	}
	if err != nil {
		return nil, err
	}
	patch, err := config.ParseDocument(name, data)
	if err == nil && len(patch.Values) == 0 {
		err = fmt.Errorf("the file %s has no settings", name)
	}
	return patch, err
}

func (in *initializer) removeMemberCommand() *cobra.Command {
	return &cobra.Command{
		Use: "remove-member ID", Short: "Take a member out of the settings and profiles, after 'grove member remove'", Args: cli.RangeArgs(1, 1),
		RunE: in.change(func(f *clusterdir.Folder, args []string) (string, error) {
			if err := f.RemoveMember(args[0]); err != nil {
				return "", err
			}
			in.warnIfEven(len(f.Voters()))
			return "Delete the folder of " + args[0] + " here and on its host: its certificate stays valid, and it has the users' passwords.\n" +
				"If the folder has the member's data directory, move that away first.\n" + listsAdvice, nil
		}),
	}
}

func (in *initializer) addUserCommand() *cobra.Command {
	var login clusterdir.Login
	cmd := &cobra.Command{
		Use: "add-user NAME", Short: "Give a user a random password for ZooKeeper's protocol and HTTP, or for NATS", Args: cli.RangeArgs(1, 1),
		Long: "Give a user a random password, and write it with a profile to the directory users/NAME. ZooKeeper clients log in with it by\n" +
			"SASL DIGEST-MD5, and HTTP clients by Basic authentication. ACLs name the user as sasl:NAME.\n\n" +
			"An account of 'grove user add' needs no files on the members.",
		RunE: in.change(func(f *clusterdir.Folder, args []string) (string, error) {
			return reloadAdvice, f.AddUser(args[0], login)
		}),
	}
	cmd.Flags().BoolVar(&login.NATS, "nats", false, "make a password for NATS instead")
	cmd.Flags().BoolVar(&login.Replace, "replace", false, "replace the password of an existing user")
	return cmd
}

func (in *initializer) removeUserCommand() *cobra.Command {
	return &cobra.Command{
		Use: "remove-user NAME", Short: "Delete the passwords and the files of a user", Args: cli.RangeArgs(1, 1),
		RunE: in.change(func(f *clusterdir.Folder, args []string) (string, error) {
			certified, err := f.RemoveUser(args[0])
			if certified {
				fmt.Fprintf(in.out.Stderr, "warning: the certificate of %s stays valid until 'grove init renew --new-authority clients'\n", args[0])
			}
			return reloadAdvice, err
		}),
	}
}

func (in *initializer) addClientCommand() *cobra.Command {
	var etcd bool
	cmd := &cobra.Command{
		Use: "add-client NAME", Short: "Issue a client certificate", Args: cli.RangeArgs(1, 1),
		Long: "Issue a client certificate, and write it with a profile to the directory users/NAME. The file client.pem has certificate and\n" +
			"key, in a form that Java clients, kazoo and curl read. ACLs name the client as x509:CN=NAME. 'grove manual security' has\n" +
			"the settings for Java clients, and 'grove manual applications' those for Kafka.",
		RunE: in.change(func(f *clusterdir.Folder, args []string) (string, error) {
			if etcd {
				return in.etcdAdvice(f.Members(), args[0]) + reloadAdvice, f.AddEtcdClient(args[0])
			}
			return "ACLs name the client as x509:CN=" + args[0] + ".", f.AddClient(args[0])
		}),
	}
	cmd.Flags().BoolVar(&etcd, "etcd", false, "let the client read and write all of etcd's keys; an existing certificate stays")
	in.addDaysFlag(cmd)
	return cmd
}

func (in *initializer) renewCommand() *cobra.Command {
	var authority string
	cmd := &cobra.Command{
		Use: "renew", Short: "Issue new certificates for all members and clients", Args: cli.RangeArgs(0, 0),
		Long: "Issue new certificates and keys for all members, and for the clients in the directory users. The old ones stay valid until\n" +
			"they end, so you can copy the files one by one.\n\n" +
			"After a theft, --new-authority makes all earlier certificates of the members or of the clients invalid, as soon as the\n" +
			"servers have the new files. With a new CA for members, every client needs the new ca.pem.\n" +
			"To replace the CAs without an outage, use 'grove init rotate-ca'.",
		RunE: in.change(func(f *clusterdir.Folder, _ []string) (advice string, err error) {
			switch authority {
			case "":
			case "members":
				err = f.NewMemberAuthority()
			case "clients":
				err = f.NewClientAuthority()
			default:
				err = cli.UsageError(fmt.Errorf("--new-authority: %q is neither members nor clients", authority))
			}
			if err != nil {
				return "", err
			}
			advice = "Copy the members' files to their hosts: the servers use them for new connections. Give the users their files."
			if authority != "" {
				advice += "\nAfter a theft, also restart the members, which ends the thief's connections."
			}
			return advice, f.Renew()
		}),
	}
	cmd.Flags().StringVar(&authority, "new-authority", "", "first replace the CA of this `GROUP`: members or clients")
	in.addDaysFlag(cmd)
	return cmd
}
