package accounts

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

func roleCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "role", Short: "Manage roles, which grant permissions to accounts (RBAC)",
		Long: "Manage roles, which give accounts permissions in spaces, and the rights of operators. 'grove user grant' gives a role to\n" +
			"an account. A role named SPACE.NAME belongs to that space, whose owners manage it. The role admin may do everything.",
	},
		addRoleCommand(env), grantCommand(env), revokeCommand(env), listRolesCommand(env), showRoleCommand(env),
		removeCommand(env, access.RemoveRole, &cobra.Command{
			Use: "remove NAME", Short: "Remove a role, also from all accounts", ValidArgsFunction: complete(env, access.ListRoles, ""),
		}),
	)
}

// grantsAfterName returns a PreRunE function that parses all arguments but the first.
func grantsAfterName(into *access.Limit) func(*cobra.Command, []string) error {
	return func(_ *cobra.Command, args []string) (err error) {
		*into, err = parseGrants(args[1:])
		return err
	}
}

func addRoleCommand(env *cli.Env) *cobra.Command {
	var given access.Limit
	return &cobra.Command{
		Use: "add NAME [PATH:PERMS | RIGHT]...", Short: "Add a role", Long: "Add a role.\n\n" + grantsHelp,
		Example: "  grove role add team.app /team/app:cdrw /team/shared:r\n  grove role add nightly backup",
		Args:    names(1, anyNumber), ValidArgsFunction: cobra.NoFileCompletions, PreRunE: grantsAfterName(&given),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			if err := resolveGrants(ctx, env, &given); err != nil {
				return err
			}
			return change(ctx, env.Out, c, access.Request{Do: access.AddRole, Name: args[0], Grants: given.Grants, Rights: given.Rights})
		}),
	}
}

func findRole(ctx context.Context, c *client.Client, name string) (access.Role, error) {
	reply, err := access.Do(ctx, c, access.Request{Do: access.ListRoles, Name: name})
	if err != nil {
		return access.Role{}, err
	}
	return reply.Roles[0], nil
}

func grantCommand(env *cli.Env) *cobra.Command {
	var given access.Limit
	return &cobra.Command{
		Use: "grant NAME {PATH:PERMS | RIGHT}...", Short: "Grant permissions to a role",
		Long:    "Add permissions or rights to a role. It keeps what it has.\n\n" + grantsHelp,
		Example: "  grove role grant team.app /team/shared:w",
		Args:    names(2, anyNumber), ValidArgsFunction: complete(env, access.ListRoles, ""), PreRunE: grantsAfterName(&given),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			role, err := findRole(ctx, c, args[0])
			if err != nil {
				return err
			}
			if err := resolveGrants(ctx, env, &given); err != nil {
				return err
			}
			for i, g := range given.Grants {
				given.Grants[i].Perms |= permsOn(role.Grants, g.Path)
			}
			return change(ctx, env.Out, c, access.Request{Do: access.ChangeRole, Name: role.Name, Grants: given.Grants, Rights: given.Rights})
		}),
	}
}

func revokeCommand(env *cli.Env) *cobra.Command {
	var taken access.Limit
	return &cobra.Command{
		Use: "revoke NAME {PATH[:PERMS] | RIGHT}...", Short: "Revoke permissions from a role",
		Long:    "Take permissions or rights from a role. A PATH without letters loses all. Open connections lose them at once.\n\n" + grantsHelp,
		Example: "  grove role revoke team.app /team/shared:w\n  grove role revoke team.app /team/shared",
		Args:    names(2, anyNumber), ValidArgsFunction: complete(env, access.ListRoles, ""),
		PreRunE: func(_ *cobra.Command, args []string) (err error) {
			items := slices.Clone(args[1:])
			for i, item := range items {
				if isPathOrKey(item) && !strings.Contains(strings.TrimPrefix(item, keyMark), ":") {
					items[i] += ":" + access.Perms(sdk.PermAll).String()
				}
			}
			taken, err = parseGrants(items)
			return err
		},
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			role, err := findRole(ctx, c, args[0])
			if err != nil {
				return err
			}
			if err := resolveGrants(ctx, env, &taken); err != nil {
				return err
			}
			request := access.Request{Do: access.ChangeRole, Name: role.Name, RemoveRights: taken.Rights}
			for _, g := range taken.Grants {
				request.Grants = append(request.Grants, access.Grant{Path: g.Path, Perms: permsOn(role.Grants, g.Path) &^ g.Perms})
			}
			if err := checkTaken(role, taken.Grants); err != nil {
				return err
			}
			return change(ctx, env.Out, c, request)
		}),
	}
}

// checkTaken returns an error if a role would keep a permission that is taken from it, through a grant further up.
func checkTaken(role access.Role, taken []access.Grant) error {
	for _, t := range taken {
		for _, g := range role.Grants {
			if kept := g.Perms &^ permsOn(taken, g.Path) & t.Perms; kept != 0 && sdk.Below(t.Path, g.Path) {
				return fmt.Errorf("%s would keep %v on %s through its grant on %s: revoke that too", role.Name, kept, t.Path, g.Path)
			}
		}
	}
	return nil
}

// allowedBy returns the grants, rights and ranges of a role.
func allowedBy(role access.Role) []string {
	items := formatGrants(role.Grants, role.Rights)
	for _, keys := range role.Ranges {
		items = append(items, keys.String())
	}
	return items
}

func listRolesCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "Print the roles that you may see", Args: names(0, 0),
		RunE: env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
			reply, err := send(ctx, env.Out, c, access.Request{Do: access.ListRoles})
			if err != nil {
				return err
			}
			return printTable(env.Out, reply.Roles, "NAME\tALLOWS", func(r access.Role) []any {
				return []any{r.Name, cell(allowedBy(r))}
			})
		}),
	}
}

func showRoleCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "show NAME", Short: "Print a role, and the accounts that have it", Args: names(1, 1),
		ValidArgsFunction: complete(env, access.ListRoles, ""),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			role, err := findRole(ctx, c, args[0])
			if err != nil {
				return err
			}
			users, err := usersWith(ctx, c, role.Name)
			if err != nil {
				return err
			}
			lines := []string{"name: " + role.Name}
			for _, item := range allowedBy(role) {
				lines = append(lines, "allows: "+item)
			}
			return env.Out.PrintList(append(lines, "users: "+cell(users)), struct {
				access.Role
				Users []string `json:"users,omitempty"`
			}{role, users})
		}),
	}
}

// usersWith returns the names of the accounts that have a role, as far as the caller may see them.
func usersWith(ctx context.Context, c *client.Client, role string) (users []string, _ error) {
	reply, err := access.Do(ctx, c, access.Request{Do: access.ListAccounts})
	for _, account := range reply.Accounts {
		if slices.Contains(account.Roles, role) {
			users = append(users, account.Name)
		}
	}
	return users, err
}
