//go:build unix

package nodes

import (
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

func TestHangupEndsAWatcherWithAFailure(t *testing.T) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP) // the test may run under nohup
	defer signal.Stop(signals)
	cmd := new(cobra.Command)
	cmd.SetContext(t.Context())
	err := endAtHangup(func(cmd *cobra.Command, _ []string) error {
		if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
			return err
		}
		<-cmd.Context().Done()
		return nil
	})(cmd, nil)
	if cli.ExitStatus(err) != cli.ExitFailed || !strings.Contains(fmt.Sprint(err), "SIGHUP") {
		t.Errorf("the error is %v", err)
	}
}
