package nodes

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// nodeData holds the data that a command stores in a node: the argument DATA, or the content of the file that --file names.
type nodeData struct {
	file string // "" for DATA, "-" for standard input
	data []byte // nil means no data
}

// explain adds the likely cause to the error of a write.
func (d *nodeData) explain(err error) error { return explainSize(len(d.data), err) }

// explainSize adds the likely cause to the error of a large write. A server closes the connection on a request far
// beyond its limit, so it cannot tell the reason.
func explainSize(size int, err error) error {
	if size > wire.DefaultFrameLimit && errors.Is(err, sdk.CodeConnectionLoss) {
		return fmt.Errorf("%w; check that the server's zookeeper.max_frame allows %d bytes of data", err, size)
	}
	return err
}

// fileFlag adds --file to a command whose second argument is DATA. The command reads the data before it connects, so that
// reading does not count towards --timeout.
func fileFlag(env *cli.Env, cmd *cobra.Command, required bool) *nodeData {
	d := &nodeData{}
	cmd.Flags().StringVar(&d.file, "file", "", "take the data from `FILE`, unchanged; -: from standard input")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		least, most := 1, 2
		if cmd.Flags().Changed("file") {
			most = 1
		} else if required {
			least = 2
		}
		if most == 1 && len(args) == 2 {
			return fmt.Errorf("%s: DATA and --file cannot be used together", cmd.Name())
		}
		return cli.RangeArgs(least, most)(cmd, args)
	}
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("file") {
			data, err := readData(cmd.Context(), env, d.file)
			if err != nil {
				return cli.Fail(fmt.Errorf("%s %s: %w", cmd.Name(), args[0], err))
			}
			d.data, env.Conn.RequestLimit = data, wire.HighestFrameLimit // the server knows its own limit
		} else if len(args) > 1 {
			d.data = []byte(args[1])
			if dash := cmd.ArgsLenAtDash(); dash < 0 || dash > 1 {
				return refuseFileName(cmd.Name(), args[1])
			}
		}
		return nil
	}
	return d
}

// readData reads the data of one node.
func readData(ctx context.Context, env *cli.Env, name string) ([]byte, error) {
	return readInput(ctx, env, name, wire.HighestFrameLimit, "the data is longer than 64 MiB, the most that a server can accept")
}

// readInput reads a file, or standard input for the name "-", until it ends or ctx does. For more than limit bytes, it
// returns an error with the text tooLong.
func readInput(ctx context.Context, env *cli.Env, name string, limit int64, tooLong string) ([]byte, error) {
	return parseInput(ctx, env, name, limit, tooLong, io.ReadAll)
}

// parseInput works like readInput, but lets parse read the input.
func parseInput[T any](ctx context.Context, env *cli.Env, name string, limit int64, tooLong string, parse func(io.Reader) (T, error)) (T, error) {
	return cli.UntilInterrupt(ctx, func() (none T, _ error) {
		from := env.Stdin
		if name != "-" {
			file, err := os.Open(name)
			if err != nil {
				return none, err
			}
			defer file.Close()
			if info, err := file.Stat(); err == nil && info.Size() > limit {
				return none, errors.New(tooLong)
			}
			from = file
		}
		parsed, err := parse(http.MaxBytesReader(nil, io.NopCloser(from), limit))
		if _, exceeded := errors.AsType[*http.MaxBytesError](err); exceeded {
			err = errors.New(tooLong)
		}
		return parsed, err
	})
}

// refuseFileName refuses DATA that looks like the - or @FILE with which other programs read a file. It accepts a word such
// as @daily, unless a file has that name.
func refuseFileName(command, data string) error {
	name, at := strings.CutPrefix(data, "@")
	if name == "-" {
		return fmt.Errorf("%s: to read standard input, write --file -; to store the text %q, write -- before it", command, data)
	}
	if at && (isFile(name) || strings.ContainsAny(name, `./\`) && !strings.Contains(name, "\n")) {
		return fmt.Errorf("%s: to read the file, write --file %.200q; to store the text %.200q, write -- before it", command, name, data)
	}
	return nil
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}
