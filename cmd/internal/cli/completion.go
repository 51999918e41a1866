package cli

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/core/state/roster"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// completionTimeout limits how long a shell waits for completions.
const completionTimeout = 2 * time.Second

// CompletePaths lets a shell complete the first argument of the commands that take a path, and of those below them.
func (e *Env) CompletePaths(commands ...*cobra.Command) {
	for _, cmd := range commands {
		if _, after, _ := strings.Cut(cmd.Use, " "); strings.HasPrefix(after, "PATH") {
			cmd.ValidArgsFunction = e.CompletePath
		}
		e.CompletePaths(cmd.Commands()...)
	}
}

// CompleteEach returns a function that completes each argument with its own function, and offers nothing for later ones.
func CompleteEach(each ...cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		if len(args) >= len(each) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return each[len(args)](cmd, nil, typed)
	}
}

// CompleteMembers returns a function that completes the ID of a member.
func (e *Env) CompleteMembers() cobra.CompletionFunc {
	return e.CompleteNames(func(ctx context.Context, c *client.Client, _ []string) (ids []string) {
		text, _, _ := c.Get(ctx, sdk.ZooKeeperRoot+"/config") // a shell shows no error
		members, _ := roster.Parse(string(text))
		for _, member := range members {
			ids = append(ids, member.ID)
		}
		return ids
	})
}

// CompleteNames returns a function that completes an argument with the names that list returns. It offers none if no server
// answers.
func (e *Env) CompleteNames(list func(ctx context.Context, c *client.Client, args []string) []string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) (found []cobra.Completion, _ cobra.ShellCompDirective) {
		e.LoadSettings(cmd.Flags())
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		_ = e.Conn.withSession(ctx, func(c *client.Client) error {
			found = slices.DeleteFunc(list(ctx, c, args), func(name string) bool { return !strings.HasPrefix(name, typed) })
			return nil
		})
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}

// CompletePath returns the paths that begin with the typed text. It returns none if no server answers.
func (e *Env) CompletePath(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
	const directive = cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	e.LoadSettings(cmd.Flags())
	if !strings.HasPrefix(typed, "/") {
		return []cobra.Completion{"/"}, directive
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
	defer cancel()
	parent := cmp.Or(typed[:strings.LastIndexByte(typed, '/')], "/")
	var found []cobra.Completion
	_ = e.Conn.withSession(ctx, func(c *client.Client) error {
		nodes := PrivateNodes{Reader: NodeReader{Client: c, Timeout: completionTimeout}}
		names, _, err := nodes.Children(ctx, parent)
		for _, name := range names {
			if path := sdk.JoinPath(parent, name); strings.HasPrefix(path, typed) {
				found = append(found, path)
			}
		}
		if len(found) == 1 { // also offer to continue with its children
			if below, _, err := nodes.Children(ctx, found[0]); err == nil && len(below) > 0 {
				found = append(found, found[0]+"/")
			}
		}
		return err
	})
	slices.Sort(found)
	return found, directive
}
