package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/hostreport"
	"github.com/grove-coordination/grove/cmd/internal/data/subtree"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/recipes"
)

func membersCommand(env *cli.Env) *cobra.Command {
	var follow bool
	cmd := &cobra.Command{
		Use:   "members PATH",
		Short: "Print the registered instances of a service or group",
		Long: "Print the members of a group, or the instances of a service that 'grove register' and Curator's service discovery show: in each\n" +
			"line the name, and the data or the address. With --follow, print the members with a + before them, then each that joins or\n" +
			"changes with a +, and each that leaves with a -, until interrupted.\n\n" +
			"For a host that runs 'grove watch --report PATH', print whether it is current, behind or failing, and why it fails.",
		Example: "  grove members /services/web",
		Args:    cli.RangeArgs(1, 1),
		PreRunE: checkPath,
		RunE: func(cmd *cobra.Command, args []string) error {
			if follow {
				err := followMembers(cmd.Context(), env, args[0])
				if cmd.Context().Err() != nil {
					return nil // an interrupt is the normal end
				}
				return err
			}
			return env.Action(func(ctx context.Context, c *client.Client, args []string) error {
				members, err := listMembers(ctx, c, args[0])
				if err != nil {
					return err
				}
				described, err := describe(ctx, c, members)
				if err != nil {
					return err
				}
				for _, m := range described {
					if err := printMember(env.Out, "", m); err != nil {
						return err
					}
				}
				return nil
			})(cmd, args)
		},
	}
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "go on and print who joins and leaves")
	return cmd
}

// listMembers returns the same as Group.Members. It keeps many requests in flight, and continues as long as the server
// answers.
func listMembers(ctx context.Context, c *client.Client, path string) ([]recipes.Member, error) {
	names, _, err := c.Children(ctx, path)
	if err != nil && !errors.Is(err, sdk.CodeNoNode) {
		return nil, err
	}
	defer timeout.Pause(ctx)()
	slices.Sort(names)
	members, err := subtree.Parallel(ctx, names, func(ctx context.Context, name string) (recipes.Member, error) {
		data, stat, err := c.Get(ctx, sdk.JoinPath(path, name))
		if errors.Is(err, sdk.CodeNoNode) { // the member has just left
			return recipes.Member{}, nil
		}
		return recipes.Member{Name: name, Data: data, Token: stat.Czxid}, err
	})
	return slices.DeleteFunc(members, func(m recipes.Member) bool { return m.Name == "" }), err
}

func followMembers(ctx context.Context, env *cli.Env, path string) error {
	known := map[string]member{} // outlives each session
	sessions := cli.Sessions{Env: env, AwaitLogin: true, ReportOutages: true}
	return runSessions(ctx, sessions, func(ctx context.Context, c *client.Client) error {
		for group, err := range (&recipes.Group{Client: c, Path: path}).Follow(ctx) {
			if err != nil {
				return err
			}
			members, err := describe(ctx, c, group)
			if err != nil {
				return err
			}
			now := map[string]member{}
			for _, m := range members {
				now[m.Name] = m
			}
			for _, name := range slices.Sorted(maps.Keys(known)) {
				if m, stays := now[name]; !stays || m.Token != known[name].Token {
					if err := printMember(env.Out, "-", known[name]); err != nil {
						return err
					}
					delete(known, name)
				}
			}
			for _, m := range members {
				if old, ok := known[m.Name]; ok && string(old.Data) == string(m.Data) && old.state == m.state {
					continue
				}
				if err := printMember(env.Out, "+", m); err != nil {
					return err
				}
				known[m.Name] = m
			}
		}
		return nil
	})
}

// member adds to a member what it reports, if it is a host of 'grove watch --report'.
type member struct {
	recipes.Member
	host  *hostreport.Record
	state hostreport.State
}

func describe(ctx context.Context, c *client.Client, group []recipes.Member) (members []member, err error) {
	judge := hostreport.Judge{Client: c}
	for _, m := range group {
		described := member{Member: m, host: hostreport.Parse(m.Data)}
		if described.host != nil {
			if described.state, err = judge.State(ctx, described.host); err != nil {
				return nil, err
			}
		}
		members = append(members, described)
	}
	return members, nil
}

// printMember prints one line: the sign if there is one, the name, and the data, the address or the state.
func printMember(out *cli.Output, sign string, m member) error {
	words := []string{m.Name, formatData(m.Data)}
	if m.host != nil {
		words = []string{m.host.Name, string(m.state), m.host.Path}
		if m.state == hostreport.Failing {
			words = append(words, m.host.Reason())
		}
	} else if address := instanceAddress(m.Data); address != "" {
		words[1] = formatData([]byte(address))
	}
	if sign != "" {
		words = append([]string{sign}, words...)
	}
	return out.Print(strings.TrimRight(strings.Join(words, " "), " "), struct {
		Change string `json:"change,omitempty"`
		Name   string `json:"name"`
		Data   string `json:"data"`
		Token  int64  `json:"token"`

		State hostreport.State   `json:"state,omitempty"`
		Host  *hostreport.Record `json:"host,omitempty"`
	}{map[string]string{"+": "joined", "-": "left"}[sign], m.Name, string(m.Data), m.Token, m.state, m.host})
}

// instanceAddress returns the address in the data of a service instance, or "" for other data.
func instanceAddress(data []byte) string {
	var instance struct {
		ID, Address string
		Port        *int
	}
	if json.Unmarshal(data, &instance) != nil || instance.ID == "" || instance.Address == "" {
		return ""
	}
	if instance.Port == nil {
		return instance.Address
	}
	return net.JoinHostPort(instance.Address, strconv.Itoa(*instance.Port))
}

// formatData returns printable text unchanged, and quotes other data.
func formatData(data []byte) string {
	text := string(data)
	if utf8.ValidString(text) && strings.IndexFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) < 0 {
		return text
	}
	return fmt.Sprintf("%q", text)
}
