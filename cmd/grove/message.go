package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/sdk"
)

// writingCommands lists the commands that take a message. Those that change no node pass it only to the audit log.
var writingCommands = []string{
	"cp", "create", "delete", "deleteall", "edit", "import", "multi", "mv", "put", "rollback", "set", "setacl",
	"history off", "history on", "quota delete", "quota set", "backup restore", "elect", "lock", "register",
	"validator apply", "validator install", "validator mode", "validator remove", "validator rollback", "validator upgrade",
	"role add", "role grant", "role remove", "role revoke", "space add", "space remove", "space set",
	"stream extend", "stream remove", "stream set", "token create", "token revoke",
	"user add", "user grant", "user import", "user link", "user password", "user remove", "user revoke", "user unlink",
	"member add", "member move-leader", "member promote", "member remove",
}

// messageLetter names the flag in every command.
const messageLetter = "m"

// addMessageFlag defines -m for each of the writingCommands at or below a command.
func addMessageFlag(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		addMessageFlag(sub)
	}
	if !slices.Contains(writingCommands, strings.TrimPrefix(cmd.CommandPath(), "grove ")) {
		return
	}
	name := "message"
	if cmd.Flags().Lookup(name) != nil { // it is the text with which a rule refuses a write
		name = "change-message"
	}
	cmd.Flags().StringP(name, messageLetter, "", "one line of `TEXT` that says why you make the change")
}

// attachMessage gives the value of -m to all writes of a command, through its context.
func attachMessage(cmd *cobra.Command) error {
	flag := cmd.Flags().ShorthandLookup(messageLetter)
	if flag == nil || !flag.Changed {
		return nil
	}
	name := strings.TrimPrefix(cmd.CommandPath(), "grove ")
	if why := whyServerless(cmd, name); why != "" {
		return fmt.Errorf("%s does not take --message: %s", name, why)
	}
	message := flag.Value.String()
	if err := sdk.ValidateMessage(message); err != nil {
		return fmt.Errorf("--%s: %w", flag.Name, err)
	}
	cmd.SetContext(sdk.WithMessage(cmd.Context(), message))
	return nil
}
