package data

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/setup/etcdcfg"
	"github.com/grove-coordination/grove/cmd/internal/setup/imported"
	"github.com/grove-coordination/grove/cmd/internal/setup/zoocfg"
	"github.com/grove-coordination/grove/sdk/shared/durable"
)

func configCommand(out *cli.Output) *cobra.Command {
	return cli.Parent(&cobra.Command{Use: "config", Short: "Check a configuration, or translate that of ZooKeeper or etcd"}, configImportCommand(out))
}

// importFlags holds the flags of 'grove config import'.
type importFlags struct {
	output, id, host     string
	defines, javaOptions []string
	portOffset           uint16
}

func configImportCommand(out *cli.Output) *cobra.Command {
	var flags importFlags
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Convert a ZooKeeper or etcd configuration to a Grove configuration",
		Long: "Translate a zoo.cfg, etcd's YAML file, or a file with ETCD_* variables into a configuration of Grove. On standard\n" +
			"error, the command prints a line with the reason for each setting that it leaves out, or that has another meaning.\n\n" +
			"For ZooKeeper, it also reads the file of dynamicConfigFile, and myid in the data directory. Relative paths start from\n" +
			"the working directory. The options of SERVER_JVMFLAGS can follow as they are. With --output, the command converts key\n" +
			"stores of Java to PEM files beside the output.\n\n" +
			"For etcd, -D adds a flag of etcd's command line, and --port-offset lets Grove run beside etcd on the same machines.",
		Example: "  grove config import /etc/zookeeper/zoo.cfg -o grove.yaml $SERVER_JVMFLAGS\n" +
			"  grove config import /etc/default/etcd -o grove.yaml --port-offset 10000\n" +
			"  grove serve --config grove.yaml",
		Args: cli.RangeArgs(1, 1),
		RunE: func(_ *cobra.Command, args []string) error {
			translation, err := flags.translate(args[0])
			if err != nil {
				return cli.Fail(err)
			}
			return cli.Fail(writeTranslation(out, translation, flags.output))
		},
	}
	set := cmd.Flags()
	set.StringVarP(&flags.output, "output", "o", "", "write to this `FILE`, which must not exist (default: standard output)")
	set.StringVar(&flags.id, "id", "", "`ID` of this server: its number in the lines server.N, in place of the file myid, or etcd's name")
	set.StringVar(&flags.host, "host", "", "`HOST` at which the other servers reach this one; replaces the host in its line server.N")
	set.StringArrayVarP(&flags.defines, "define", "D", nil, "Java system property of ZooKeeper, or flag of etcd, as `NAME=VALUE`")
	set.Uint16Var(&flags.portOffset, "port-offset", 0, "add this `NUMBER` to each port of etcd; the same on every member")
	set.StringArrayVar(&flags.javaOptions, javaFlag, nil, "another option of Java")
	set.Lookup(javaFlag).Hidden = true
	return cmd
}

// translate reads a file of ZooKeeper or etcd. Its contents tell which it is.
func (f *importFlags) translate(name string) (*imported.Config, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	if len(bytes.TrimSpace(data)) == 0 {
		return nil, fmt.Errorf("%s is empty", name)
	}
	if !etcdcfg.Recognizes(data) {
		return f.translateZooKeeper(name, data)
	}
	if f.host != "" || len(f.javaOptions) > 0 {
		return nil, fmt.Errorf("%s is a file of etcd, and --host and the options of Java are only for ZooKeeper's", name)
	}
	options := etcdcfg.Options{Flags: f.defines, PortOffset: int(f.portOffset), PEMBase: f.pemBase()}
	if f.id != "" {
		options.Flags = append(options.Flags, "name="+f.id)
	}
	return etcdcfg.Translate(name, data, options)
}

func (f *importFlags) translateZooKeeper(name string, data []byte) (*imported.Config, error) {
	if f.portOffset != 0 {
		return nil, fmt.Errorf("%s has no settings of etcd, and --port-offset is only for those", name)
	}
	source, err := zoocfg.Parse(name, data, append(f.defines, f.javaOptions...), f.id)
	if err != nil {
		return nil, err
	}
	source.NameHost(f.host)
	source.ConvertStores(f.pemBase())
	return source.Translate()
}

// pemBase returns how the names of PEM files beside the output begin, or "" if there is no output file.
func (f *importFlags) pemBase() string { return strings.TrimSuffix(f.output, filepath.Ext(f.output)) }

// writeTranslation prints the notes, and writes the configuration if a server would accept it.
func writeTranslation(out *cli.Output, translation *imported.Config, output string) error {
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
	return createFiles(append([]imported.File{{Name: output, Text: text}}, translation.Files...))
}

// createFiles writes files that must not exist yet. Only the owner can read them, because they may contain passwords.
// If one fails, it removes those that it has written.
func createFiles(files []imported.File) error {
	for i, file := range files {
		if err := durable.Create(file.Name, file.Text); err != nil {
			for _, written := range files[:i] {
				_ = os.Remove(written.Name)
			}
			return err
		}
	}
	return nil
}

// checkTranslation returns the error with which a server would refuse the translation.
func checkTranslation(translation *imported.Config) error {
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
