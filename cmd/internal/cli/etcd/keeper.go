package etcd

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// The keeper is the process that keeps the leases alive at the fenced etcd after the command copy has ended. That
// command cannot stay, because scripts wait for its end before they stop etcd.

// keeperStartTimeout limits the wait until the keeper has connected to both stores.
const keeperStartTimeout = time.Minute

// keeperInput is the keeper's standard input. Its arguments would show the passwords to every user.
type keeperInput struct {
	Endpoints [2]keeperEndpoint // etcd and Grove
	KeysOnly  bool
}

type keeperEndpoint struct{ Flag, URL, CA, Cert, Key, Login string }

func (k keeperEndpoint) endpoint() endpoint {
	return endpoint{flag: k.Flag, url: k.URL, ca: k.CA, cert: k.Cert, key: k.Key, login: k.Login}
}

func keeperCommand() *cobra.Command {
	return &cobra.Command{
		Use: "keep-leases", Short: "Keep the leases alive at a fenced etcd; 'etcd copy' starts it", Args: cli.RangeArgs(0, 0), Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error { return cli.Fail(runKeeper(cmd)) },
	}
}

// runKeeper writes one line to standard output when it has begun.
func runKeeper(cmd *cobra.Command) error {
	var input keeperInput
	if err := json.NewDecoder(cmd.InOrStdin()).Decode(&input); err != nil {
		return fmt.Errorf("read the settings from 'etcd copy': %w", err)
	}
	f := copyFlags{from: input.Endpoints[0].endpoint(), to: input.Endpoints[1].endpoint(), keysOnly: input.KeysOnly}
	source, target, err := f.dial()
	if err != nil {
		return err
	}
	defer source.Close()
	defer target.Close()
	options := etcd.CopyOptions{Answers: answers, Stop: cmd.Context().Done(), Report: func(step string) { cmd.PrintErrln(step) }}
	return etcd.KeepLeases(context.WithoutCancel(cmd.Context()), source, target, options, func() { fmt.Fprintln(cmd.OutOrStdout(), "ready") })
}

func (f *copyFlags) keeperInput() ([]byte, error) {
	input := keeperInput{KeysOnly: f.keysOnly}
	for i, e := range []endpoint{f.from, f.to} {
		if e.login != "" { // it may name a pipe, or a file that the script removes
			user, password, err := cli.ReadLogin(e.flag+"-login", e.login)
			if err != nil {
				return nil, err
			}
			e.login = user + ":" + password
		}
		input.Endpoints[i] = keeperEndpoint{e.flag, e.url, e.ca, e.cert, e.key, e.login}
	}
	return json.Marshal(input)
}

// startKeeper starts the keeper, waits until it has begun, and returns a description of it.
func (f *copyFlags) startKeeper(ctx context.Context) (string, error) {
	input, err := f.keeperInput()
	if err != nil {
		return "", err
	}
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	log, err := os.CreateTemp("", "grove-etcd-leases-*.log")
	if err != nil {
		return "", err
	}
	defer log.Close()
	keeper := exec.Command(self, "etcd", "keep-leases")
	keeper.Stdin, keeper.Stderr = bytes.NewReader(input), log
	output, err := keeper.StdoutPipe()
	if err != nil {
		return "", err
	}
	defer output.Close()
	detach(keeper)
	if err := keeper.Start(); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, keeperStartTimeout)
	defer cancel()
	spare := context.AfterFunc(ctx, func() { _ = keeper.Process.Kill() }) // it may have ended
	_, err = bufio.NewReader(output).ReadString('\n')
	if err != nil || !spare() {
		return "", fmt.Errorf("%w; see %s", keeper.Wait(), log.Name())
	}
	return fmt.Sprintf("process %d, which logs to %s,", keeper.Process.Pid, log.Name()), nil
}
