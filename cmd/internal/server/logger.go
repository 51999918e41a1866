package server

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// levelOf returns the level of c. It panics on an invalid level, which package config never returns.
func levelOf(c config.Log) (level slog.Level) {
	if err := level.UnmarshalText([]byte(c.Level)); err != nil {
		panic(fmt.Sprintf("log level %q passed the check", c.Level))
	}
	return level
}

// newLogger returns a logger that writes to out. It sets level to that of c, and follows its later changes.
func newLogger(c config.Log, level *slog.LevelVar, out io.Writer) *slog.Logger {
	level.Set(levelOf(c))
	options := &slog.HandlerOptions{Level: level}
	if c.Format == "json" {
		return slog.New(slog.NewJSONHandler(out, options))
	}
	return slog.New(slog.NewTextHandler(out, options))
}
