package nats

import (
	"os"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	adapter "github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config"
)

func asyncAPICommand(env *cli.Env) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "asyncapi",
		Short: "Print an AsyncAPI description of the subjects, headers and bodies",
		Long: "Print an AsyncAPI 3 description of what Grove publishes and answers on NATS, as YAML or with --json as JSON.\n" +
			"The command needs no server. It reads the prefixes and the body format as 'grove serve' does: from the file of\n" +
			"--config or ./koanf.yaml, and from variables such as GROVE_NATS__SUBJECT and GROVE_NATS__BODY.",
		Args: cli.RangeArgs(0, 0),
		RunE: func(*cobra.Command, []string) error {
			return cli.Fail(printAsyncAPI(env.Out, config.Sources{File: file, Environ: os.Environ()}))
		},
	}
	cmd.Flags().StringVar(&file, "config", "", "`FILE` with the settings of the server")
	return cmd
}

func printAsyncAPI(out *cli.Output, from config.Sources) error {
	cfg, err := config.Load(from)
	if err != nil {
		return err
	}
	c := cfg.NATS
	text, err := adapter.AsyncAPI(adapter.Settings{Subject: c.Subject, Body: c.Body, Service: c.Service, Snapshot: c.Snapshot, Requests: c.Requests})
	if err != nil {
		return err
	}
	if !out.JSON {
		_, err = out.Stdout.Write(text)
		return err
	}
	var document map[string]any
	if err := yaml.Unmarshal(text, &document); err != nil {
		return err
	}
	return out.PrintJSON(document)
}
