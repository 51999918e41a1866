package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk/access"
)

// AskPasswords calls [Env.AskPassword] for --user and --sasl, unless unused has the flag's name. The command then needs no
// password for it. It leaves out --auth, because the scheme digest also accepts a text without a colon as a whole login.
func (e *Env) AskPasswords(ctx context.Context, unused []string) error {
	e.Conn.unused = unused
	if e.Conn.settingsErr != nil || e.Conn.user != "" && e.Conn.token != "" { // the command fails anyway
		return nil
	}
	for _, login := range []struct {
		flag  string
		value *string
	}{{"user", &e.Conn.user}, {"sasl", &e.Conn.sasl}} {
		if slices.Contains(unused, login.flag) {
			continue
		}
		if err := e.AskPassword(ctx, "--"+login.flag, login.value); err != nil {
			return err
		}
	}
	return nil
}

// usable returns the value of a flag with a login, or "" if it lacks a password that the command does not need.
func (c *Connection) usable(flag, login string) string {
	if lacksPassword(login) && slices.Contains(c.unused, flag) {
		return ""
	}
	return login
}

// showsPrompts reports whether standard error is a terminal, so that the user sees a question.
func (e *Env) showsPrompts() bool { return IsTerminal(e.Out.Stderr) }

// AskPassword asks for the password if the value of a flag is only a user, and changes the value to USER:PASSWORD. Without a
// terminal it does nothing, and [CheckLogin] refuses the value when the command needs it. Call it before --timeout begins.
func (e *Env) AskPassword(ctx context.Context, flag string, login *string) error {
	if !lacksPassword(*login) || access.IsAnyToken(*login) || !e.HasTerminal() || !e.showsPrompts() {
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
	return UsageError(fmt.Errorf("%s takes USER:PASSWORD or @FILE here: standard input or standard error is no terminal, so the command cannot ask for the password", flag))
}

func lacksPassword(login string) bool {
	return login != "" && !strings.HasPrefix(login, "@") && !strings.Contains(login, ":")
}
