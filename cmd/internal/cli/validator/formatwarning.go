package validator

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
)

// warnOfFormats names the rules that a plan adds or changes, and that should name a format.
func (a *application) warnOfFormats(ctx context.Context, out *cli.Output, server rules.Requester, p *rules.Plan, folder []*fileRule) {
	if a.allowWeak {
		return
	}
	var written []*admit.Rule
	var files []string
	for _, r := range folder {
		if p.Written(r.Name) != nil {
			written, files = append(written, &r.Rule), append(files, r.file)
		}
	}
	for i, warning := range rules.FormatWarnings(ctx, server, written...) {
		if warning != "" {
			fmt.Fprintf(out.Stderr, "warning: %s: %s\n", files[i], warning)
		}
	}
}
