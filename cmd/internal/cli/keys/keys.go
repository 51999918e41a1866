// Package keys has the command "grove key", which makes and changes the key files of package datakey.
package keys

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/data/backupkey"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
)

// standardStream means standard input and standard output in place of a file.
const standardStream = "-"

// Command returns the command key.
func Command(env *cli.Env) *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "key",
		Short: "Create and rotate the keys that encrypt data directories and backups",
		Long:  "Make and replace the keys that encrypt data directories and backups. 'grove manual encryption' explains them.",
	}, newCommand(env.Out), listCommand(env), changeCommand(env, datakey.Rotate, &cobra.Command{
		Use:   "rotate FILE",
		Short: "Add a new encryption key, and keep the old keys for decryption",
	}), changeCommand(env, datakey.TurnOff, &cobra.Command{
		Use:   "off FILE",
		Short: "Turn encryption off, and keep all keys for decryption",
	}))
}

func newCommand(out *cli.Output) *cobra.Command {
	var identity bool
	cmd := &cobra.Command{
		Use:   "new FILE",
		Short: "Write a key file with a new key",
		Long: "Write a key file with a new key, for data.key_file. Only its owner can read it. The command never overwrites a file.\n\n" +
			"With --identity, write a private key of age instead, and print its public key, for 'grove backup save --recipient'.\n\n" +
			"The FILE - means standard output.",
		Args: cli.RangeArgs(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			if identity {
				return cli.Fail(newIdentity(out, args[0]))
			}
			content := datakey.Generate()
			if args[0] == standardStream {
				_, err := out.Stdout.Write(content)
				return cli.Fail(err)
			}
			if err := datakey.Create(args[0], content); err != nil {
				return cli.Fail(err)
			}
			return cli.Fail(printKeys(out, args[0], content, "Keep a copy of the file in a safe place: without it, the data cannot be read."))
		},
	}
	cmd.Flags().BoolVar(&identity, "identity", false, "make a private key for backups, and print its public key")
	return cmd
}

// newIdentity writes a new private key of age, and prints its public key.
func newIdentity(out *cli.Output, file string) error {
	content, recipient, err := backupkey.GenerateIdentity()
	if err != nil {
		return err
	}
	if file == standardStream { // a comment in it has the public key
		_, err := out.Stdout.Write(content)
		return err
	}
	if err := datakey.Create(file, content); err != nil {
		return err
	}
	return out.Print(recipient, map[string]string{"recipient": recipient})
}

func listCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "list FILE",
		Short: "Check a key file, and list the IDs of its keys",
		Long:  "Check a key file, and list the IDs of its keys. An ID is no secret.\n\nThe FILE - means standard input.",
		Args:  cli.RangeArgs(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			name, content, err := read(env, args[0])
			if err != nil {
				return cli.Fail(err)
			}
			return cli.Fail(printKeys(env.Out, name, content, ""))
		},
	}
}

// changeCommand completes cmd, so that it applies change to a key file.
func changeCommand(env *cli.Env, change func(string, []byte) ([]byte, error), cmd *cobra.Command) *cobra.Command {
	cmd.Long = cmd.Short + ". A server rewrites its data directory when it next starts.\n\n" +
		"With the FILE -, the command reads standard input and writes standard output."
	cmd.Args = cli.RangeArgs(1, 1)
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		if args[0] == standardStream {
			return cli.Fail(filter(env, change))
		}
		content, err := datakey.Update(args[0], change)
		if err != nil {
			return cli.Fail(err)
		}
		return cli.Fail(printKeys(env.Out, args[0], content, "Renew your copy of the file, and then restart the servers that use it, one at a time."))
	}
	return cmd
}

// filter applies change to standard input.
func filter(env *cli.Env, change func(string, []byte) ([]byte, error)) error {
	name, content, err := read(env, standardStream)
	if err != nil {
		return err
	}
	if content, err = change(name, content); err != nil {
		return err
	}
	_, err = env.Out.Stdout.Write(content)
	return err
}

// read returns the content of a key file, and its name for messages.
func read(env *cli.Env, file string) (name string, content []byte, err error) {
	if file == standardStream {
		content, err = datakey.Read("standard input", env.Stdin)
		return "standard input", content, err
	}
	content, err = datakey.ReadFile(file)
	return file, content, err
}

// listedKey is a key in the output of --json.
type listedKey struct {
	ID       string `json:"id"`
	Encrypts bool   `json:"encrypts"`
}

// printKeys prints the IDs of the keys in a key file, and then advice unless it is empty.
func printKeys(out *cli.Output, name string, content []byte, advice string) error {
	keys, err := datakey.Parse(name, content)
	if err != nil {
		return err
	}
	var lines []string
	var listed []listedKey
	if keys.KeyID() == "" {
		lines = append(lines, "no key encrypts")
	}
	for _, id := range keys.IDs() {
		use := "only decrypts"
		if id == keys.KeyID() {
			use = "encrypts"
		}
		lines, listed = append(lines, fmt.Sprintf("key %s %s", id, use)), append(listed, listedKey{id, id == keys.KeyID()})
	}
	if advice != "" {
		lines = append(lines, advice)
	}
	return out.PrintList(lines, listed)
}
