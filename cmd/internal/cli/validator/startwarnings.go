package validator

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/rules/rehearse"
	"github.com/grove-coordination/grove/cmd/internal/system/timeout"
)

// startWarnings is a log that keeps a module's warnings about its settings: the lines that begin with "warning: ".
type startWarnings struct {
	mu    sync.Mutex // guards what follows
	lines []string
	ended bool // the module has started
}

// Enabled implements slog.Handler.
func (w *startWarnings) Enabled(context.Context, slog.Level) bool { return true }

// WithAttrs implements slog.Handler.
func (w *startWarnings) WithAttrs([]slog.Attr) slog.Handler { return w }

// WithGroup implements slog.Handler.
func (w *startWarnings) WithGroup(string) slog.Handler { return w }

// Handle implements slog.Handler.
func (w *startWarnings) Handle(_ context.Context, record slog.Record) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for attr := range record.Attrs {
		line, isWarning := strings.CutPrefix(attr.Value.String(), "warning: ")
		if attr.Key == "text" && isWarning && !w.ended && !slices.Contains(w.lines, line) {
			w.lines = append(w.lines, line)
		}
	}
	return nil
}

// end returns the warnings so far, and ignores later lines.
func (w *startWarnings) end() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = true
	return w.lines
}

// warnOfSettings prints what the rule's module has said about its settings. Each warning begins with the prefix.
func (l *localRule) warnOfSettings(out *cli.Output, prefix string) {
	for _, warning := range l.warnings {
		fmt.Fprintf(out.Stderr, "warning: %s%s\n", prefix, warning)
	}
}

// warnOfSettings starts a rule's module only for its warnings. The scan that follows reports a module that does not start.
func warnOfSettings(ctx context.Context, out *cli.Output, cfg rehearse.Config) {
	if cfg.Rule.Module == "" || cfg.Rule.Settings == nil {
		return
	}
	defer timeout.Pause(ctx)()
	if rule, err := openLocal(ctx, cfg); err == nil {
		rule.warnOfSettings(out, "")
		_ = rule.close() // only frees memory
	}
}
