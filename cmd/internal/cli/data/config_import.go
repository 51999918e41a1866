package data

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/setup/zoocfg"
)

func configCommand(out *cli.Output) *cobra.Command {
	return cli.Parent(&cobra.Command{Use: "config", Short: "Translate a ZooKeeper configuration"}, configImportCommand(out))
}

func configImportCommand(out *cli.Output) *cobra.Command {
	var output, id, host string
	var properties, options []string
	cmd := &cobra.Command{
		Use:   "import ZOO.CFG",
		Short: "Translate a ZooKeeper configuration into one of Grove",
		Long: "Translate a ZooKeeper configuration into one of Grove. On standard error, the command prints a line with the\n" +
			"reason for each setting that it leaves out, or that has another meaning in Grove.\n\n" +
			"The command also reads the file of dynamicConfigFile, and myid in the data folder. Relative paths start from the\n" +
			"working folder, as for ZooKeeper. The options of SERVER_JVMFLAGS can follow as they are. With --output, the command\n" +
			"converts key stores of Java to PEM files beside the output.",
		Example: "  grove config import /etc/zookeeper/zoo.cfg -o grove.yaml $SERVER_JVMFLAGS\n" +
			"  grove serve --config grove.yaml",
		Args: cli.RangeArgs(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			source, err := zoocfg.Read(args[0], append(properties, options...), id)
			if err != nil {
				return cli.Fail(err)
			}
			source.NameHost(host)
			if output != "" {
				source.ConvertStores(strings.TrimSuffix(output, filepath.Ext(output)))
			}
			return cli.Fail(importConfig(out, source, output))
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "write to this `FILE`, which must not exist (default: standard output)")
	cmd.Flags().StringVar(&id, "id", "", "`NUMBER` of this server in the lines server.NUMBER; replaces the file myid")
	cmd.Flags().StringVar(&host, "host", "", "`HOST` at which the other servers reach this one; replaces the host in its line server.NUMBER")
	cmd.Flags().StringArrayVarP(&properties, "define", "D", nil, "Java system property `NAME=VALUE` that ZooKeeper is started with")
	cmd.Flags().StringArrayVar(&options, javaFlag, nil, "another option of Java")
	cmd.Flags().Lookup(javaFlag).Hidden = true
	return cmd
}

func importConfig(out *cli.Output, source *zoocfg.Source, output string) error {
	translation, err := source.Translate()
	if err != nil {
		return err
	}
	if err := checkTranslation(translation); err != nil {
		return err
	}
	text, err := translation.YAML()
	if err != nil {
		return err
	}
	for _, note := range translation.Notes {
		fmt.Fprintln(out.Stderr, note)
	}
	if output == "" {
		_, err = out.Stdout.Write(text)
		return err
	}
	return createFiles(append([]zoocfg.File{{Name: output, Text: text}}, translation.Files...))
}

// createFiles writes files that must not exist yet. If one fails, it removes those that it has written.
func createFiles(files []zoocfg.File) error {
	for i, file := range files {
		if err := createFile(file.Name, file.Text); err != nil {
			for _, written := range files[:i] {
				_ = os.Remove(written.Name)
			}
			return err
		}
	}
	return nil
}

// checkTranslation returns the error with which a server would refuse the translation.
func checkTranslation(translation *zoocfg.Translation) error {
	values, from := map[string]any{}, map[string]string{}
	for _, s := range translation.Settings {
		values[s.Key], from[s.Key] = s.Value, s.From
		if texts, ok := s.Value.([]string); ok {
			items := make([]any, len(texts)) // the type that a YAML list has
			for i, text := range texts {
				items[i] = text
			}
			values[s.Key] = items
		}
	}
	return config.Check(values, func(key string) string { return translation.Source + ": " + from[key] })
}

// createFile writes a file that must not exist yet. Only its owner can read it, because it may contain passwords.
func createFile(name string, text []byte) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	if err = cmp.Or(err, file.Sync(), file.Close()); err != nil {
		_ = os.Remove(name) // a server would start with a part of it
	}
	return err
}
