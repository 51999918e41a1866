package setup

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
	"github.com/grove-coordination/grove/cmd/internal/setup/clusterdir"
)

func (in *initializer) rotateCommand() *cobra.Command {
	var secret bool
	cmd := &cobra.Command{
		Use: "rotate-ca trust|issue|drop", Short: "Replace both CAs in three stages, without an outage", Args: cli.RangeArgs(1, 1),
		Long: "Replace the CA for members and the CA for clients. Run the stages in this order, and copy the files after each stage:\n\n" +
			"  trust   create new CAs, and list them beside the old CAs\n" +
			"  issue   renew all certificates with the new CAs\n" +
			"  drop    remove the old CAs\n\n" +
			"You can repeat the last stage, and run the other commands of 'grove init' between stages. 'grove manual security' has the steps.\n\n" +
			"With --secret, the command rotates the CA of the Helm chart. It reads the Secret as JSON, and prints it for 'kubectl replace'.",
		ValidArgs: []string{string(authority.Trust), string(authority.Issue), string(authority.Drop)},
		RunE: func(cmd *cobra.Command, args []string) error {
			stage := authority.Stage(args[0])
			if stage.Next() == "" {
				return cli.UsageError(fmt.Errorf("init rotate-ca: %q is no stage: give trust, issue or drop", stage))
			}
			if secret {
				return cli.Fail(rotateSecret(cmd.InOrStdin(), in.out, stage, time.Now()))
			}
			return in.change(func(f *clusterdir.Folder, _ []string) (string, error) {
				return in.stageAdvice(stage), f.Rotate(stage)
			})(cmd, args)
		},
	}
	cmd.Flags().BoolVar(&secret, "secret", false, "change the Kubernetes Secret on standard input, and not a directory")
	in.addDaysFlag(cmd)
	cmd.MarkFlagsMutuallyExclusive("secret", "days")
	return cmd
}

// stageAdvice says what to copy after a stage, and what comes next.
func (in *initializer) stageAdvice(stage authority.Stage) string {
	advice := "Copy " + in.path("members/ID/*.pem") + " to each member. The members need no restart.\n"
	next := "grove init rotate-ca " + string(stage.Next()) + in.dirFlag()
	ca, certificate := clusterdir.CertificatePaths("NAME")
	switch stage {
	case authority.Trust:
		return advice + "Give every client " + in.path(ca) + ", and restart the clients that read it only once.\n" +
			"Users of 'grove login' run 'grove login --tls-ca ca.pem' with that file.\n" +
			"When all members and clients trust both CAs, run:\n  " + next
	case authority.Issue:
		return advice + "Give each client with a certificate its " + in.path(certificate) + ", and restart the clients that read it only once.\n" +
			"When all members and clients use their new certificates, run:\n  " + next
	}
	return advice + "Give every client " + in.path(ca) + ". That ends the rotation: the old CAs are no longer trusted."
}
