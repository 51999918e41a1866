package cli

import (
	"context"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/sdk/access"
)

// AskPasswords calls [Env.AskPassword] for --user and --sasl. It leaves out --auth, because the scheme digest also accepts
// a text without a colon as a whole login.
func (e *Env) AskPasswords(ctx context.Context) error {
	if e.Conn.settingsErr != nil || e.Conn.user != "" && e.Conn.token != "" { // the command fails anyway
		return nil
	}
	if err := e.AskPassword(ctx, "--user", &e.Conn.user); err != nil {
		return err
	}
	return e.AskPassword(ctx, "--sasl", &e.Conn.sasl)
}

// AskPassword asks for the password if the value of a flag is only a user, and changes the value to USER:PASSWORD. Without a
// terminal it does nothing, and [CheckLogin] refuses the value when the command needs it. Call it before --timeout begins.
func (e *Env) AskPassword(ctx context.Context, flag string, login *string) error {
	if !lacksPassword(*login) || access.IsAnyToken(*login) || !e.HasTerminal() {
		return nil
	}
	password, err := e.AskHidden(ctx, fmt.Sprintf("Password of %s (%s): ", *login, flag))
	switch {
	case err != nil:
		return Fail(fmt.Errorf("%s: %w", flag, err))
	case password == "":
		return UsageError(fmt.Errorf("%s: the password is empty", flag))
	}
	*login += ":" + password
	return nil
}

// CheckLogin returns an error if the value of a flag is only a user. It does not quote the value, which may be a secret.
func CheckLogin(flag, login string) error {
	switch {
	case !lacksPassword(login):
		return nil
	case access.IsAnyToken(login):
		return UsageError(fmt.Errorf("%s takes USER:PASSWORD or @FILE, and --token takes a token", flag))
	}
	return UsageError(fmt.Errorf("%s takes USER:PASSWORD or @FILE here: standard input is no terminal, so the command cannot ask for the password", flag))
}

func lacksPassword(login string) bool {
	return login != "" && !strings.HasPrefix(login, "@") && !strings.Contains(login, ":")
}
