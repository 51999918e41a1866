package accounts

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

func tokenCommand(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{Use: "token", Short: "Manage tokens, which log in to an account until they expire"},
		createTokenCommand(env), listTokensCommand(env), revokeTokenCommand(env))
}

func createTokenCommand(env *cli.Env) *cobra.Command {
	request := access.Request{Do: access.AddToken}
	var allowed []string
	cmd := &cobra.Command{
		Use: "create [USER]", Short: "Create a token for an account, by default your own, and print it once", Args: names(0, 1),
		Long: "Make a token for an account, by default your own, and print it once. It may do all that the account may. With --allow\n" +
			"it may do only what both the account and these flags allow. After 'grove login', the command asks for your password.\n" +
			"A token that you create for your own account ends with your password.\n\n" + grantsHelp,
		Example:           "  grove token create --ttl 8h >token\n  T=$(grove token create shop --allow /team/app:r --comment dashboard)",
		ValidArgsFunction: complete(env, access.ListAccounts, ""),
		PreRunE: func(*cobra.Command, []string) error {
			limit, err := parseGrants(allowed)
			if len(allowed) > 0 {
				request.Limit = &limit
			}
			return err
		},
		RunE: withOwnPassword(env, func(ctx context.Context, c *client.Client, args []string) error {
			if request.Limit != nil {
				if err := resolveGrants(ctx, env, request.Limit); err != nil {
					return err
				}
			}
			var secret string
			request.Name = optional(args)
			secret, request.TokenHash = access.NewToken()
			reply, err := send(ctx, env.Out, c, request)
			if err != nil {
				return err
			}
			err = env.Out.Print(secret, struct {
				access.Token
				Secret string `json:"token"`
			}{reply.Tokens[0], secret})
			if err != nil {
				return fmt.Errorf("the token %s could not be printed, so revoke it: %w", reply.Tokens[0].ID, err)
			}
			return nil
		}),
	}
	cli.DurationFlag(cmd, &request.TTL, "ttl", "let it expire after this `TIME`, such as 24h or 90d (default 30d)")
	cmd.Flags().StringArrayVar(&allowed, "allow", nil, "limit it to `PATH:PERMS` or a RIGHT; can be repeated")
	cmd.Flags().StringVar(&request.Comment, "comment", "", "a `TEXT` that says what it is for")
	return cmd
}

func listTokensCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "list [USER]", Short: "Print the tokens that you may see, without their secrets", Args: names(0, 1),
		ValidArgsFunction: complete(env, access.ListAccounts, ""),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			reply, err := send(ctx, env.Out, c, access.Request{Do: access.ListTokens, Name: optional(args)})
			if err != nil {
				return err
			}
			return printTable(env.Out, reply.Tokens, "ID\tUSER\tEXPIRES\tLIMIT\tCOMMENT", func(k access.Token) []any {
				expires, limit := formatTime(k.Expires), "-"
				if k.Revoked {
					expires = "revoked"
				}
				if k.Limit != nil {
					limit = "nothing"
					if items := formatGrants(k.Limit.Grants, k.Limit.Rights); len(items) > 0 {
						limit = cell(items)
					}
				}
				return []any{k.ID, k.Account, expires, limit, cmp.Or(k.Comment, "-")}
			})
		}),
	}
}

func revokeTokenCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use: "revoke ID", Short: "Revoke a token, and close the connections that use it", Args: names(1, 1),
		Long:              "End a token, and the connections that use it. 'grove token list' prints the IDs; the token itself works too.",
		ValidArgsFunction: complete(env, access.ListTokens, ""),
		RunE: env.Action(func(ctx context.Context, c *client.Client, args []string) error {
			id := args[0]
			if access.IsToken(id) { // the audit log must not get it
				id = access.TokenID(access.HashToken(id))
			}
			return change(ctx, env.Out, c, access.Request{Do: access.RevokeToken, Name: id})
		}),
	}
}
