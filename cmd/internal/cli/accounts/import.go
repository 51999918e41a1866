package accounts

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/system/retry"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// superUser is the user of a users file who may do everything.
const superUser = "super"

// userImport turns the users of a file into accounts.
type userImport struct {
	conn         *cli.Connection
	out          *cli.Output
	users        []sasl.User
	roles        []string
	dryRun, sasl bool
}

// imported says what has happened to one user.
type imported struct {
	Name   string   `json:"name"`
	Exists bool     `json:"exists,omitempty"` // an account had the name before, and is unchanged
	Roles  []string `json:"roles,omitempty"`  // of a new account
}

func importCommand(env *cli.Env) *cobra.Command {
	m := &userImport{out: env.Out, conn: env.Conn}
	cmd := &cobra.Command{
		Use: "import FILE", Short: "Create accounts for the users of sasl.users_file", Args: names(1, 1),
		Long: "Make an account for each line NAME:PASSWORD of a file, such as that of sasl.users_file. The passwords stay the same, and\n" +
			"the user super gets the role admin. An account that exists stays as it is, so you can repeat the command.\n\n" +
			"An account hides the user of the same name in the file. Connected clients of that user log in again.",
		Example: "  grove user import --dry-run /etc/grove/users\n  grove user import --role team.app /etc/grove/users",
		PreRunE: func(_ *cobra.Command, args []string) error { return m.read(args[0]) },
		RunE:    env.Action(func(ctx context.Context, c *client.Client, _ []string) error { return m.run(ctx, c) }),
	}
	cmd.Flags().StringSliceVar(&m.roles, "role", nil, "give each new account this `ROLE`; can be repeated")
	cmd.Flags().BoolVar(&m.dryRun, "dry-run", false, "print what would happen, and change nothing")
	cmd.Flags().BoolVar(&m.sasl, "with-sasl", true, "keep the passwords working with ZooKeeper's SASL, for which the cluster stores fast hashes")
	completeFlag(env, cmd, "role", access.ListRoles)
	return cmd
}

// read reads and checks the whole file, so that a bad line leaves no import half done.
func (m *userImport) read(file string) error {
	text, err := textfile.Read(file)
	if err != nil {
		return cli.Fail(err)
	}
	if m.users, err = sasl.ParseUsers(strings.Split(text, "\n")); err != nil {
		return cli.Fail(fmt.Errorf("%s: %w", file, err))
	}
	if len(m.users) == 0 {
		return cli.Fail(fmt.Errorf("%s has no line NAME:PASSWORD", file))
	}
	for _, user := range m.users {
		if err = access.CheckName(user.Name); err == nil {
			err = access.CheckPassword(user.Password)
		}
		if err != nil {
			return cli.Fail(fmt.Errorf("%s: the user %.300q cannot have an account, so nothing is imported: %w", file, user.Name, err))
		}
	}
	return nil
}

func (m *userImport) run(ctx context.Context, c *client.Client) error {
	plan, err := m.plan(ctx, c)
	if err != nil {
		return err
	}
	if !m.dryRun {
		defer timeout.Pause(ctx)()
		workers, ctx := errgroup.WithContext(ctx)
		workers.SetLimit(runtime.GOMAXPROCS(0) + 1) // one hashes while another waits for the server
		for i := 0; i < len(plan) && ctx.Err() == nil; i++ {
			workers.Go(func() error { return m.add(ctx, c, &plan[i], m.users[i].Password) })
		}
		if err := workers.Wait(); err != nil {
			return fmt.Errorf("%w; repeat the command to import the rest", err)
		}
	}
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%w; repeat the command to import the rest", err)
	}
	return m.print(plan)
}

// plan returns what is to happen to each user, in the order of the file.
func (m *userImport) plan(ctx context.Context, c *client.Client) (plan []imported, _ error) {
	if me, err := access.Do(ctx, c, access.Request{Do: access.Self}); err != nil {
		return nil, err
	} else if !me.Caller.Admin {
		return nil, errors.New("an import needs the role admin, or a user of auth.super")
	}
	for _, role := range m.roles {
		if _, err := access.Do(ctx, c, access.Request{Do: access.ListRoles, Name: role}); err != nil {
			return nil, err
		}
	}
	all, err := access.Do(ctx, c, access.Request{Do: access.ListAccounts})
	exists := make(map[string]bool, len(all.Accounts))
	for _, account := range all.Accounts {
		exists[account.Name] = true
	}
	for _, user := range m.users {
		entry := imported{Name: user.Name, Exists: exists[user.Name]}
		if !entry.Exists {
			if entry.Roles = m.roles; user.Name == superUser && !slices.Contains(m.roles, access.AdminRole) {
				entry.Roles = append([]string{access.AdminRole}, m.roles...)
			}
		}
		plan = append(plan, entry)
	}
	return plan, err
}

// add makes one account. It tries again after a lost connection, which the account of the caller itself causes.
func (m *userImport) add(ctx context.Context, c *client.Client, entry *imported, password string) error {
	if entry.Exists {
		return nil
	}
	hash, err := access.HashPassword(entry.Name, password, m.sasl)
	if err != nil {
		return err
	}
	attempts := 0
	err = timeout.Step(ctx, func(ctx context.Context) error {
		return retry.IfLost(ctx, func() error {
			attempts++
			_, err := access.Do(ctx, c, access.Request{Do: access.AddAccount, Name: entry.Name, Password: hash, Roles: entry.Roles})
			if errors.Is(err, client.ErrUnknownOutcome) { // the next attempt may fail for another reason
				m.conn.NoteUnanswered()
			}
			return err
		})
	})
	switch {
	case err == nil:
	case !errors.Is(err, sdk.CodeNodeExists):
		return fmt.Errorf("import %s: %w", entry.Name, err)
	case attempts == 1: // another client was faster
		entry.Exists, entry.Roles = true, nil
	}
	return nil
}

func (m *userImport) print(plan []imported) error {
	verb, existing := "added", 0
	if m.dryRun {
		verb = "to add"
	}
	var lines []string
	for _, entry := range plan {
		switch {
		case entry.Exists:
			existing++
			lines = append(lines, entry.Name+": exists, and keeps its password and roles")
		case len(entry.Roles) > 0:
			lines = append(lines, entry.Name+": "+verb+", with "+cell(entry.Roles))
		default:
			lines = append(lines, entry.Name+": "+verb)
		}
	}
	err := m.out.PrintList(append(lines, fmt.Sprintf("%d %s, %d unchanged", len(plan)-existing, verb, existing)), plan)
	if !m.dryRun {
		fmt.Fprintf(m.out.Stderr, "note: remove these users from sasl.users_file on every member, and reload: the file has their "+
			"passwords in clear text, and those would work again if an account is removed\n")
	}
	return err
}
