package nodes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

func editCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "edit PATH",
		Short: "Change the data of a node in an editor",
		Long: "Open the data of a node in the editor that the variables VISUAL or EDITOR name, or else in vi, and write it back when the editor\n" +
			"ends. Nothing is written if the text is as before, if the editor fails, or if another client has changed the node meanwhile.\n\n" +
			"If the node cannot be written, the text stays in a file that the error names. A newline that the editor adds at the end is left\n" +
			"out if the data had none.",
		Args: cli.RangeArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var data []byte
			var stat sdk.Stat
			err := env.Action(func(ctx context.Context, c *client.Client, args []string) (err error) {
				data, stat, err = c.Get(ctx, args[0])
				return adviseCreate(err)
			})(cmd, args)
			if err != nil {
				return err
			}
			dir, err := os.MkdirTemp("", "grove-edit-")
			if err != nil {
				return cli.Fail(err)
			}
			_, name := sdk.SplitPath(args[0])
			file := filepath.Join(dir, cmp.Or(name, "root"))
			edited, err := runEditor(cmd.Context(), env, file, data)
			if err == nil && !bytes.Equal(edited, data) {
				err = env.Action(func(ctx context.Context, c *client.Client, args []string) error {
					_, err := c.Set(ctx, args[0], edited, stat.Version)
					if errors.Is(err, sdk.CodeBadVersion) {
						err = fmt.Errorf("%w: another client has changed it meanwhile", err)
					}
					return err
				})(cmd, args)
			}
			if err != nil {
				return cli.Fail(fmt.Errorf("%w; your text is in %s", err, file))
			}
			return cli.Fail(os.RemoveAll(dir))
		},
	}
}

// runEditor writes data to file, lets the user edit it, and returns the result.
func runEditor(ctx context.Context, env *cli.Env, file string, data []byte) ([]byte, error) {
	if err := os.WriteFile(file, data, 0o600); err != nil {
		return nil, err
	}
	editor := cmp.Or(os.Getenv("VISUAL"), os.Getenv("EDITOR"), "vi")
	run := exec.CommandContext(ctx, "sh", "-c", editor+` "$1"`, "sh", file) // the variables may have flags, as in "code --wait"
	run.Stdin, run.Stdout, run.Stderr = env.Stdin, env.Out.Stdout, env.Out.Stderr
	if err := run.Run(); err != nil {
		return nil, fmt.Errorf("the editor %q failed, so nothing is written: %w", editor, err)
	}
	edited, err := os.ReadFile(file)
	if before, added := bytes.CutSuffix(edited, []byte("\n")); added && !bytes.HasSuffix(data, []byte("\n")) {
		edited = before
	}
	return edited, err
}
