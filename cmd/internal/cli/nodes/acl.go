package nodes

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// aclHelp explains the syntax of an ACL, which is that of zkCli.sh.
const aclHelp = "An ACL is SCHEME:ID:PERMISSIONS, or several with commas between them. PERMISSIONS are letters: c create, d delete, r read,\n" +
	"w write, a change the ACL. Examples: world:anyone:r, x509:CN=alice:cdrwa, and auth::cdrwa for those who you are logged in as."

// aclEntry matches one complete entry. An ID can contain commas and colons, as in x509:CN=alice,O=org:r.
var aclEntry = regexp.MustCompile(`^([^:]+):(.*):([cdrwa]*)$`)

// parseACL parses entries of the form SCHEME:ID:PERMISSIONS, separated by commas.
func parseACL(typed string) (acl []sdk.ACL, err error) {
	entry := ""
	for part := range strings.SplitSeq(typed, ",") {
		entry += part
		m := aclEntry.FindStringSubmatch(entry)
		if m == nil {
			entry += ","
			continue
		}
		a := sdk.ACL{Identity: sdk.Identity{Scheme: m[1], ID: m[2]}}
		for _, letter := range m[3] {
			a.Perms |= 1 << strings.IndexRune(cli.PermLetters, letter)
		}
		acl, entry = append(acl, a), ""
	}
	if entry != "" {
		return nil, fmt.Errorf("%q is no ACL: write SCHEME:ID:PERMISSIONS, such as world:anyone:cdrwa", strings.TrimSuffix(entry, ","))
	}
	return acl, nil
}

// formatPerms returns the letters of permissions, in the order in which zkCli.sh prints them.
func formatPerms(perms sdk.Perm) string {
	var s strings.Builder
	for _, letter := range "cdrwa" {
		if perms>>strings.IndexRune(cli.PermLetters, letter)&1 != 0 {
			s.WriteRune(letter)
		}
	}
	return s.String()
}

// formatACL returns the entries of an ACL in the syntax of parseACL.
func formatACL(acl []sdk.ACL) (texts []string) {
	for _, a := range acl {
		texts = append(texts, a.Scheme+":"+a.ID+":"+formatPerms(a.Perms))
	}
	return texts
}

func getACLCommand(env *cli.Env) *cobra.Command {
	var withStat bool
	cmd := &cobra.Command{
		Use:     "getacl PATH",
		Aliases: []string{"getAcl"},
		Short:   "Print who may do what with a node",
		Long:    "Print the ACL of a node, with one entry in each line.\n\n" + aclHelp,
		Args:    cli.RangeArgs(1, 1),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			acl, stat, err := c.GetACL(ctx, args[0])
			if err != nil {
				return err
			}
			if env.Out.JSON {
				return env.Out.PrintJSON(struct {
					Path string   `json:"path"`
					ACL  []string `json:"acl"`
					Stat statJSON `json:"stat"`
				}{args[0], formatACL(acl), statJSON(stat)})
			}
			if _, err := fmt.Fprintln(env.Out.Stdout, strings.Join(formatACL(acl), "\n")); err != nil || !withStat {
				return err
			}
			return printStat(env.Out.Stdout, stat)
		}),
	}
	statFlag(cmd, &withStat)
	return cmd
}

func setACLCommand(env *cli.Env) *cobra.Command {
	var withStat, recursive bool
	var version int32
	var acl []sdk.ACL
	cmd := &cobra.Command{
		Use:     "setacl PATH ACL",
		Aliases: []string{"setAcl"},
		Short:   "Change who may do what with a node",
		Long:    "Replace the ACL of a node. The nodes below it keep theirs, unless --recursive is given.\n\n" + aclHelp,
		Args:    cli.RangeArgs(2, 2),
		PreRunE: func(_ *cobra.Command, args []string) (err error) {
			if recursive && version != sdk.AnyVersion {
				return errors.New("setacl: --recursive and --version cannot be used together")
			}
			acl, err = parseACL(args[1])
			return err
		},
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			if recursive {
				return setACLs(ctx, c, args[0], acl)
			}
			stat, err := c.SetACL(ctx, args[0], acl, version)
			if err != nil {
				return err
			}
			return printChanged(env.Out, args[0], stat, withStat)
		}),
	}
	statFlag(cmd, &withStat)
	cmd.Flags().Int32VarP(&version, "version", "v", sdk.AnyVersion, "do it only if the ACL of the node has this version (aclVersion); -1: any version")
	cmd.Flags().BoolVarP(&recursive, "recursive", "R", false, "change all nodes below it too, children first and not in one transaction")
	return cmd
}

// setACLs replaces the ACLs of a node and of all below it.
func setACLs(ctx context.Context, c *client.Client, root string, acl []sdk.ACL) error {
	return cli.ChangeTree(ctx, c, root, func(ctx context.Context, path string) error {
		_, err := c.SetACL(ctx, path, acl, sdk.AnyVersion)
		return err
	})
}
