package main

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server"
	"github.com/grove-coordination/grove/cmd/internal/server/reloadsocket"
	"github.com/grove-coordination/grove/cmd/internal/tools/soak/machine"
	"github.com/grove-coordination/grove/cmd/internal/version"
)

const serveName = "serve"

func serveCommand(out *cli.Output) *cobra.Command {
	var file, machineFile string
	flags := config.Flags()
	cmd := &cobra.Command{
		Use:   serveName,
		Short: "Run a server",
		Long: "Run a server until it receives SIGINT or SIGTERM. SIGHUP reloads users, certificates, the log level and frontends.\n\n" +
			"The server reads its settings from these sources. A later one overrides an earlier one:\n" +
			"  1. the defaults\n" +
			"  2. the file of --config; without that flag ./koanf.yaml, or else $DEFAULT_GROVE_CONFIG, if it exists\n" +
			"  3. environment variables: GROVE_LISTEN__ZOOKEEPER is listen.zookeeper (those of the other commands are ignored)\n" +
			"  4. flags: --listen.zookeeper\n\n" +
			"With --json, the server prints one line with its addresses when it serves, so a program can start it on port 0.\n" +
			"'grove manual settings' explains the settings.",
		Args: cli.RangeArgs(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if runtime.GOOS == "windows" {
				return cli.Fail(errors.New("the server does not run on Windows: run it on Linux, for example in WSL or a container"))
			}
			if err := refuseClientFlags(cmd); err != nil {
				return err
			}
			hangups := catchHangups()
			load := func() (config.Config, error) {
				return config.Load(config.Sources{File: file, Environ: os.Environ(), Flags: flags})
			}
			isShared := file == "" && cmd.Flags().Changed("data.dir") // as when several servers start beside one koanf.yaml
			file = cmp.Or(file, config.DefaultFile(), imageFile())    // so that a reload fails if the file is gone, and does not stop all frontends
			cfg, err := load()
			if err != nil {
				return err
			}
			build := version.OfBinary()
			options := server.Options{
				Out: out.Stdout, Log: out.Stderr, Version: build.Version, Built: build.Time, Reload: load, Hangups: hangups, ConfigFile: file,
				ReloadSocket: reloadsocket.Path(os.Getpid()), ReadySocket: reloadsocket.ReadyPath(), OwnsProcess: out.Stderr == os.Stderr,
				JSON: out.JSON && cmd.Flags().Changed("json"), // GROVE_JSON is for the other commands
			}
			if !isShared {
				options.VotersFile = config.LastVotersFile(file, cfg.NodeID)
			}
			if machineFile != "" {
				faulty, err := machine.Follow(cmd.Context(), machineFile)
				if err != nil {
					return err
				}
				options.Now, net.DefaultResolver = faulty.Now, faulty.Resolver()
			}
			return cli.Fail(server.Run(cmd.Context(), cfg, options))
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&file, "config", "", "read settings from this `FILE`")
	cmd.Flags().StringVar(&machineFile, machine.Flag, "", "take the clock and the name service from this `FILE` of 'grove soak'")
	cmd.Flags().Lookup(machine.Flag).Hidden = true
	cmd.Flags().AddFlagSet(flags)
	return cmd
}

// imageFile returns the settings of Grove's container image, or "" outside of it or if a volume hides that file. A variable
// that begins with GROVE_ would be a setting.
func imageFile() string {
	file := os.Getenv("DEFAULT_GROVE_CONFIG")
	if _, err := os.Stat(file); errors.Is(err, os.ErrNotExist) {
		return ""
	}
	return file
}

// brokenPipes takes SIGPIPE, and has no reader. A channel that a test has made on virtual time could not take a signal.
var brokenPipes = make(chan os.Signal, 1)

// catchHangups keeps SIGHUP from ending the process, also while the server starts or stops, and returns a channel with these
// signals. It does the same for SIGPIPE: a terminal that closes also ends a program such as tee that reads the log.
func catchHangups() <-chan os.Signal {
	signal.Notify(brokenPipes, syscall.SIGPIPE) // plugins would inherit signal.Ignore
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	return hangups
}

// refuseClientFlags returns an error for a flag of other commands, which would have no effect here.
func refuseClientFlags(cmd *cobra.Command) error {
	for _, name := range config.ClientFlags {
		if name != "json" && cmd.Flags().Changed(name) {
			return fmt.Errorf("--%s is a flag of the commands that connect to a server: 'grove serve --help' lists those of serve", name)
		}
	}
	return nil
}
