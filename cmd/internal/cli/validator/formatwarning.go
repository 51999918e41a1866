package validator

import (
	"context"
	"fmt"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules"
	"github.com/grove-coordination/grove/core/admit"
)

// warnOfFormats names the new or changed rules that lack a format, or do not check it. The server may be nil.
func warnOfFormats(ctx context.Context, out *cli.Output, server rules.Requester, folder []*fileRule, isNew func(*fileRule) bool) {
	var written []*admit.Rule
	var files []string
	for _, r := range folder {
		if isNew(r) {
			written, files = append(written, &r.Rule), append(files, r.file)
		}
	}
	for i, warning := range rules.FormatWarnings(ctx, server, written...) {
		if warning != "" {
			fmt.Fprintf(out.Stderr, "warning: %s: %s\n", files[i], warning)
		}
	}
}
