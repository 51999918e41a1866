package server

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// newLogger returns a logger that writes to out. It panics on an invalid level, which package config never returns.
func newLogger(c config.Log, out io.Writer) *slog.Logger {
	var level slog.Level
	if err := level.UnmarshalText([]byte(c.Level)); err != nil {
		panic(fmt.Sprintf("log level %q passed the check", c.Level))
	}
	options := &slog.HandlerOptions{Level: level}
	if c.Format == "json" {
		return slog.New(slog.NewJSONHandler(out, options))
	}
	return slog.New(slog.NewTextHandler(out, options))
}
