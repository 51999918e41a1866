package login

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// identity is the result of 'grove whoami'.
type identity struct {
	User       string         `json:"user"` // "" without an account
	Admin      bool           `json:"admin"`
	Roles      []string       `json:"roles"`
	Rights     []access.Right `json:"rights"`
	Spaces     []space        `json:"spaces"`
	Expires    int64          `json:"expires,omitempty"`
	Token      *access.Token  `json:"token,omitempty"`
	Identities []string       `json:"identities"` // that ACLs can name

	Profile      string              `json:"profile,omitempty"` // its name or its file
	Server       string              `json:"server"`
	URLs         map[cli.Port]string `json:"urls,omitempty"` // that the profile has
	Fingerprints []string            `json:"fingerprints,omitempty"`
}

// space is a space in which the user has rights.
type space struct {
	Name  string `json:"name"`
	Path  string `json:"path"`
	Owner bool   `json:"owner"`
}

func whoamiCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use: "whoami", Short: "Print your user name, roles and spaces, and when your token expires",
		Args: cli.RangeArgs(0, 0),
	}
	cmd.RunE = env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
		me := identity{Roles: []string{}, Rights: []access.Right{}, Spaces: []space{}, Identities: []string{}}
		if err := me.askCluster(ctx, c); err != nil {
			return err
		}
		if err := me.addSettings(env.Conn, cmd.Flag("tls-ca").Value.String()); err != nil {
			return err
		}
		return me.print(env.Out)
	})
	return cmd
}

func (me *identity) askCluster(ctx context.Context, c *client.Client) error {
	result, err := c.Do(ctx, sdk.Op{Kind: sdk.OpWhoAmI})
	if err != nil {
		return err
	}
	for _, id := range result.Who {
		if id.Scheme != sdk.SchemeCredential && id.ID != "" { // no ACL names a credential or the superuser
			me.Identities = append(me.Identities, id.Scheme+":"+id.ID)
		}
	}
	self, err := access.Do(ctx, c, access.Request{Do: access.Self})
	if errors.Is(err, sdk.CodeBadArguments) || errors.Is(err, sdk.CodeReconfigDisabled) || errors.Is(err, sdk.CodeUnimplemented) {
		return nil // the server has no accounts
	} else if err != nil {
		return err
	}
	caller := self.Caller
	me.User, me.Admin, me.Token = strings.Join(caller.Accounts, " "), caller.Admin, caller.Token
	me.Roles, me.Rights = append(me.Roles, caller.Roles...), append(me.Rights, caller.Rights...)
	if me.Token != nil {
		me.Expires = me.Token.Expires
	}
	if me.User == "" && !me.Admin {
		return nil
	}
	listed, err := access.Do(ctx, c, access.Request{Do: access.ListSpaces})
	for _, s := range listed.Spaces {
		me.Spaces = append(me.Spaces, space{s.Name, s.Path, slices.Contains(caller.Owns, s.Name)})
	}
	return err
}

// addSettings adds where the command has connected. authorities is the value of --tls-ca.
func (me *identity) addSettings(conn *cli.Connection, authorities string) error {
	used := conn.Profile()
	me.Profile, me.Server, me.URLs = cmp.Or(used.Name, used.File), conn.Servers, make(map[cli.Port]string)
	for _, port := range otherPorts {
		if list := used.Values[port.Key()]; list != "" && !strings.Contains(list, "@") { // a URL can have a password
			me.URLs[port] = list
		}
	}
	if authorities == "" {
		return nil
	}
	certificates, err := pemfile.Certificates(authorities)
	for _, c := range certificates {
		me.Fingerprints = append(me.Fingerprints, cli.Fingerprint(c))
	}
	return err
}

func (me *identity) print(out *cli.Output) error {
	if out.JSON {
		return out.PrintJSON(me)
	}
	table := tabwriter.NewWriter(out.Stdout, 0, 0, 1, ' ', 0)
	row := func(name string, values ...string) {
		if text := strings.Join(values, ", "); text != "" {
			fmt.Fprintf(table, "%s:\t%s\n", name, text)
		}
	}
	user := cmp.Or(me.User, "no account")
	if me.Admin {
		user += " (superuser)"
	}
	var spaces, rights []string
	for _, s := range me.Spaces {
		text := s.Name + " " + s.Path
		if s.Owner {
			text += " (owner)"
		}
		spaces = append(spaces, text)
	}
	for _, right := range me.Rights {
		rights = append(rights, string(right))
	}
	row("user", user)
	row("roles", cmp.Or(strings.Join(me.Roles, ", "), "-"))
	row("rights", rights...)
	row("spaces", cmp.Or(strings.Join(spaces, ", "), "-"))
	if me.Token != nil {
		row("expires", formatTime(me.Expires))
		row("token", describeToken(me.Token)...)
	}
	row("in ACLs", me.Identities...)
	row("profile", me.Profile)
	row("server", me.Server)
	for _, port := range otherPorts {
		row(string(port), me.URLs[port])
	}
	row("fingerprint", me.Fingerprints...)
	return table.Flush()
}

// describeToken returns the ID of a token, and its limit.
func describeToken(token *access.Token) []string {
	if token.Limit == nil {
		return []string{token.ID}
	}
	var allowed []string
	for _, grant := range token.Limit.Grants {
		allowed = append(allowed, grant.Path+":"+grant.Perms.String())
	}
	for _, right := range token.Limit.Rights {
		allowed = append(allowed, string(right))
	}
	return []string{token.ID, "limited to " + cmp.Or(strings.Join(allowed, " "), "nothing")}
}

func formatTime(millis int64) string { return time.UnixMilli(millis).UTC().Format(time.RFC3339) }
