package server

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"

	"google.golang.org/grpc/grpclog"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/server/audit"
	"github.com/grove-coordination/grove/cmd/internal/system/spool"
)

// levelOf returns the level of c. It panics on an invalid level, which package config never returns.
func levelOf(c config.Log) (level slog.Level) {
	if err := level.UnmarshalText([]byte(c.Level)); err != nil {
		panic(fmt.Sprintf("log level %q passed the check", c.Level))
	}
	return level
}

// spoolLog returns a writer for the log that never waits for out. It reports dropped lines in the format of the log,
// whatever the level is.
func spoolLog(c config.Log, out io.Writer) *spool.Writer {
	return spool.New(out, func(dropped uint64) []byte {
		var line bytes.Buffer
		newLogger(config.Log{Level: "warn", Format: c.Format}, new(slog.LevelVar), &line).
			Warn("log lines were dropped, because standard error did not take them", "count", dropped)
		return line.Bytes()
	})
}

// captureLibraries gives the log the lines that libraries would write to standard error, where they could block. It
// must be called before the process uses gRPC.
func captureLibraries(log *slog.Logger) {
	slog.SetDefault(log) // also for package log
	errors := slog.NewLogLogger(log.With("room", "grpc").Handler(), slog.LevelWarn)
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, errors.Writer()))
}

// logStates returns how the server's log and the audit log fare. auditLog is nil if there is none.
func logStates(own *spool.Writer, auditLog *audit.Log) func() doctor.Logs {
	return func() doctor.Logs {
		logs := doctor.Logs{Server: own.State()}
		if auditLog != nil {
			logs.Audit = auditLog.State()
		}
		return logs
	}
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
