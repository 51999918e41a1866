package login

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/profile"
	"github.com/grove-coordination/grove/cmd/internal/config"
)

func profileCommand(out *cli.Output) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use: "profile", Short: "List the profiles that 'grove login' has saved, and choose the default",
		PersistentPreRun: func(*cobra.Command, []string) {}, // it loads no profile, so it also works if the default is broken
	}, &cobra.Command{
		Use: "list", Short: "Print the saved profiles, and mark the default", Args: cli.RangeArgs(0, 0),
		RunE: func(*cobra.Command, []string) error { return cli.Fail(listProfiles(out)) },
	}, &cobra.Command{
		Use: "use NAME", Short: "Make a saved profile the default for the next commands", Args: cli.RangeArgs(1, 1),
		RunE: func(_ *cobra.Command, args []string) error { return cli.Fail(useProfile(out, args[0])) },
	})
}

// listProfiles prints all profiles, and then returns the errors of those that it cannot read.
func listProfiles(out *cli.Output) (broken error) {
	names, chosen := profile.Names()
	all, rows := []map[string]any{}, [][]any{}
	for _, name := range names {
		p, err := profile.Saved(name)
		user, server, mark := p.Values[profile.Account], p.Values["server"], "-"
		broken = errors.Join(broken, err)
		if name == chosen {
			mark = "yes"
			warnOfVariables(out, p)
		}
		all = append(all, map[string]any{"name": name, "default": name == chosen, "user": user, "server": server})
		rows = append(rows, []any{name, mark, cmp.Or(user, "-"), cmp.Or(server, "-")})
	}
	if out.JSON {
		return cmp.Or(out.PrintJSON(all), broken)
	}
	return cmp.Or(out.PrintTable("NAME\tDEFAULT\tUSER\tSERVER", func(row func(...any)) {
		for _, cells := range rows {
			row(cells...)
		}
	}), broken)
}

func useProfile(out *cli.Output, name string) error {
	p, err := profile.Saved(name)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("'grove login' has saved no profile %.80q: 'grove profile list' prints the names", name)
	}
	if err == nil {
		err = profile.SetDefault(name)
	}
	if err != nil {
		return err
	}
	warnOfVariables(out, p)
	return out.Print(fmt.Sprintf("the default profile is now %s, for %s", name, p.Values["server"]), map[string]string{"profile": name})
}

// warnOfVariables warns of the environment variables that override the default profile.
func warnOfVariables(out *cli.Output, saved profile.Profile) {
	for _, flag := range []string{"profile", "server", "admin", "user", "token", "auth", "sasl"} {
		variable := config.ClientVariable(flag)
		value := os.Getenv(variable)
		if value != "" && (flag != "profile" || value != saved.Name) && (flag != "server" || !saved.Serves(value)) {
			out.Notef("warning: the variable %s overrides the profile %s: unset it", variable, saved.Name)
		}
	}
}
