package plugins

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
)

// minSecret is the length of the shortest value that is hidden. Shorter ones, such as "1" or "debug", occur in any text.
const minSecret = 6

// secrets hides the values of a plugin's environment variables in what the plugin says. The zero value hides nothing.
type secrets struct{ replacer *strings.Replacer }

// newSecrets takes variables as NAME=VALUE. Each line of a value is hidden by itself, because the log splits lines.
func newSecrets(env []string) secrets {
	var pairs [][]string
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		for line := range strings.Lines(value) {
			if line = strings.TrimSpace(line); len(line) >= minSecret {
				quoted := fmt.Sprintf("%q", line)
				pairs = append(pairs, []string{line, "$" + name}, []string{quoted[1 : len(quoted)-1], "$" + name})
			}
		}
	}
	if len(pairs) == 0 {
		return secrets{}
	}
	slices.SortStableFunc(pairs, func(a, b []string) int { return len(b[0]) - len(a[0]) }) // one may begin with another
	return secrets{strings.NewReplacer(slices.Concat(pairs...)...)}
}

// hide replaces each value in a text with $NAME.
func (s secrets) hide(text string) string {
	if s.replacer == nil {
		return text
	}
	return s.replacer.Replace(text)
}

func (s secrets) hideError(err error) error { return errors.New(s.hide(err.Error())) }

// logger returns a logger that hides the values before it passes a record to log.
func (s secrets) logger(log *slog.Logger) *slog.Logger {
	if s.replacer == nil {
		return log
	}
	return slog.New(hidingHandler{log.Handler(), s})
}

// hidingHandler hides secrets in the message and the attributes of each record.
type hidingHandler struct {
	slog.Handler
	secrets secrets
}

// Handle implements slog.Handler.
func (h hidingHandler) Handle(ctx context.Context, r slog.Record) error {
	hidden := slog.NewRecord(r.Time, r.Level, h.secrets.hide(r.Message), r.PC)
	r.Attrs(func(attr slog.Attr) bool {
		if text := attr.Value.String(); h.secrets.hide(text) != text {
			attr.Value = slog.StringValue(h.secrets.hide(text))
		}
		hidden.AddAttrs(attr)
		return true
	})
	return h.Handler.Handle(ctx, hidden)
}

// WithAttrs implements slog.Handler. These attributes come from the server.
func (h hidingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return hidingHandler{h.Handler.WithAttrs(attrs), h.secrets}
}

// WithGroup implements slog.Handler.
func (h hidingHandler) WithGroup(name string) slog.Handler {
	return hidingHandler{h.Handler.WithGroup(name), h.secrets}
}
