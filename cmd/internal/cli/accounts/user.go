package accounts

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/access/identity"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

func userCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "user", Short: "Manage the accounts with which users log in",
		Long: "Manage the accounts with which users log in. An account holds on all members and at all frontends, and is sasl:NAME\n" +
			"in ACLs. The role admin manages accounts, and the owners of a space manage its service accounts.\n" +
			"Users can change their own passwords.",
	},
		addUserCommand(env), listUsersCommand(env), showUserCommand(env), passwordCommand(env), importCommand(env),
		removeCommand(env, access.RemoveAccount, &cobra.Command{
			Use: "remove NAME", Short: "Remove an account, revoke its tokens and close its sessions",
			ValidArgsFunction: complete(env, access.ListAccounts, ""),
		}),
		rolesCommand(env, "grant", "Grant roles to an account", func(r *access.Request) *[]string { return &r.Roles }),
		rolesCommand(env, "revoke", "Revoke roles from an account", func(r *access.Request) *[]string { return &r.RemoveRoles }),
		linkCommand(env, "link", "Let a certificate, a Kerberos name or an address log in to an account",
			func(r *access.Request) *[]sdk.Identity { return &r.Identities }),
		linkCommand(env, "unlink", "Unlink a certificate, a Kerberos name or an address from an account",
			func(r *access.Request) *[]sdk.Identity { return &r.RemoveIdentities }),
	)
}

func addUserCommand(env *cli.Env) *cobra.Command {
	request, password := access.Request{Do: access.AddAccount}, newPassword{env: env}
	cmd := &cobra.Command{
		Use: "add NAME", Short: "Add an account", Args: names(1, 1), ValidArgsFunction: cobra.NoFileCompletions,
		Long: "Add an account. Without --password and --no-password, it gets a random password, which the command prints once.\n\n" +
			"With --service, the account SPACE.NAME belongs to that space. Every owner of the space can add and manage it.\n" +
			"Its roles and its NATS stream are confined to the space.",
		Example: "  grove user add alice --role admin --password -\n  echo \"shop:$(grove user add shop --role team.app)\" >shop.login\n" +
			"  grove user add robot --no-password --identity x509:CN=robot\n  grove user add shop.web --service --role shop.reader",
		PreRunE: password.read,
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			request.Name = args[0]
			return password.send(ctx, c, request)
		}),
	}
	cmd.Flags().BoolVar(&request.Service, "service", false, "add a service account of a space; its name is SPACE.NAME")
	cmd.Flags().StringSliceVar(&request.Roles, "role", nil, "give it this `ROLE`; can be repeated")
	cmd.Flags().Func("identity", "let x509:SUBJECT, sasl:KERBEROS-NAME or ip:ADDRESS log in; this `IDENTITY` can be repeated", func(text string) error {
		id, err := parseIdentity(text)
		request.Identities = append(request.Identities, id)
		return err
	})
	password.addFlags(cmd, "give it no password, so that only its identities and tokens log in")
	completeFlag(env, cmd, "role", access.ListRoles)
	return cmd
}

func parseIdentity(text string) (sdk.Identity, error) {
	scheme, name, _ := strings.Cut(text, ":")
	if scheme != "x509" && scheme != sdk.SchemeSASL && scheme != "ip" || name == "" {
		return sdk.Identity{}, fmt.Errorf("%.200q is no identity: write x509:CN=NAME, sasl:KERBEROS-NAME, ip:ADDRESS or ip:ADDRESS/BITS", text)
	}
	id := sdk.Identity{Scheme: scheme, ID: name}
	return id, identity.Check(id)
}

// rolesCommand returns a command that puts its roles into one field of a request.
func rolesCommand(env *cli.Env, verb, short string, field func(*access.Request) *[]string) *cobra.Command {
	return &cobra.Command{
		Use: verb + " NAME ROLE...", Short: short, Args: names(2, anyNumber), Example: "  grove user " + verb + " alice team.readers",
		ValidArgsFunction: complete(env, access.ListAccounts, access.ListRoles),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			request := access.Request{Do: access.ChangeAccount, Name: args[0]}
			*field(&request) = args[1:]
			return change(ctx, env.Out, c, request)
		}),
	}
}

// linkCommand returns a command that puts its identity into one field of a request.
func linkCommand(env *cli.Env, verb, short string, field func(*access.Request) *[]sdk.Identity) *cobra.Command {
	request := access.Request{Do: access.ChangeAccount}
	return &cobra.Command{
		Use: verb + " NAME IDENTITY", Short: short, Args: names(2, 2), ValidArgsFunction: complete(env, access.ListAccounts, ""),
		Long: short + ".\n\n" +
			"The link of an address trusts every program that can connect from there: all users and containers of that host, and all\n" +
			"clients behind a proxy or NAT with that address. The smallest linked network decides, and the login of any other user replaces it.",
		Example: "  grove user " + verb + " alice x509:CN=alice,O=shop\n  grove user " + verb + " alice sasl:alice@EXAMPLE.COM\n" +
			"  grove user " + verb + " billing ip:10.1.2.0/24",
		PreRunE: func(_ *cobra.Command, args []string) error {
			id, err := parseIdentity(args[1])
			request.Name, *field(&request) = args[0], []sdk.Identity{id}
			if verb == "unlink" && id.ID != "" { // another program may have linked one that matches no client
				return nil
			}
			return err
		},
		RunE: env.Action(func(ctx context.Context, c *client.Client, _ []string) error { return change(ctx, env.Out, c, request) }),
	}
}

func listUsersCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "Print the accounts that you may see", Args: names(0, 0),
		RunE: env.Action(func(ctx context.Context, c *client.Client, _ []string) error {
			reply, err := send(ctx, env.Out, c, access.Request{Do: access.ListAccounts})
			if err != nil {
				return err
			}
			return printTable(env.Out, reply.Accounts, "NAME\tROLES\tLOGINS", func(a access.Account) []any {
				return []any{a.Name, cell(a.Roles), cell(logins(a))}
			})
		}),
	}
}

// logins names the passwords and identities of an account.
func logins(a access.Account) (list []string) {
	for i, p := range a.Passwords {
		name := "password"
		if i > 0 {
			name = "old-password"
		}
		if p.SASL {
			name += "+sasl"
		}
		list = append(list, name)
	}
	for _, id := range a.Identities {
		list = append(list, id.Scheme+":"+id.ID)
	}
	return list
}

func showUserCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "show [NAME]", Short: "Print an account, by default your own", Args: names(0, 1),
		ValidArgsFunction: complete(env, access.ListAccounts, ""),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			a, err := findAccount(ctx, c, optional(args))
			if err != nil {
				return err
			}
			lines := []string{"name: " + a.Name, "roles: " + cell(a.Roles)}
			if a.Space != "" {
				lines = append(lines, "service account of: "+a.Space)
			}
			if a.Created != 0 { // the owner of a space does not see it
				lines = append(lines, "created: "+formatTime(a.Created))
			}
			for _, p := range a.Passwords {
				line := "password: set " + formatTime(p.Created)
				if p.Expires != 0 {
					line = "old password: ends " + formatTime(p.Expires)
				}
				if p.SASL {
					line += ", works with SASL"
				}
				lines = append(lines, line)
			}
			for _, id := range a.Identities {
				lines = append(lines, "identity: "+id.Scheme+":"+id.ID)
			}
			return env.Out.PrintList(lines, a)
		}),
	}
}

// findAccount returns the account with a name, or for "" that of the caller.
func findAccount(ctx context.Context, c *client.Client, name string) (access.Account, error) {
	if name == "" {
		me, err := access.Do(ctx, c, access.Request{Do: access.Self})
		if err != nil {
			return access.Account{}, err
		}
		if len(me.Caller.Accounts) != 1 {
			return access.Account{}, fmt.Errorf("name the account, because you have logged in to %d", len(me.Caller.Accounts))
		}
		name = me.Caller.Accounts[0]
	}
	reply, err := access.Do(ctx, c, access.Request{Do: access.ListAccounts, Name: name})
	if err != nil {
		return access.Account{}, err
	}
	return reply.Accounts[0], nil
}
