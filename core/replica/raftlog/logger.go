package raftlog

import (
	"context"
	"io"
	stdlog "log"
	"log/slog"
	"time"

	"github.com/hashicorp/go-hclog"
)

var _ hclog.Logger = (*Logger)(nil)

// harmless are warnings of hashicorp/raft that need no action. The leader may announce a commit before the follower has the
// entry; a new leader finds out what each follower has; a single node starts with an election; a removed node reports that
// itself; a member that stops may hang up before it has a response, and one that keeps running logs the failure itself.
var harmless = map[string]bool{
	"rejecting vote request since our last term is greater": true,
	"failed to flush response":                              true,
	"failed to get previous log":                            true,
	"appendEntries rejected, sending older logs":            true,
	"heartbeat timeout reached, starting election":          true,
	"no known peers, aborting election":                     true,
	"not part of stable configuration, aborting election":   true,
	"heartbeat timeout reached, not part of a stable configuration or a non-voter, not triggering a leader election": true,
}

// Logger is an hclog.Logger that writes to an slog.Logger. It shows warnings and errors as warnings, each at most once in
// ten seconds, and everything else as debug messages.
type Logger struct {
	*slog.Logger // for messages of Grove itself
	name         string
	args         []any
	limiter      *limiter
}

// New makes a Logger that writes to another.
func New(to *slog.Logger) *Logger {
	return &Logger{Logger: to, limiter: &limiter{last: make(map[string]time.Time)}}
}

// Silence drops all later warnings: the node is closing, and its connections break on purpose.
func (l *Logger) Silence() { l.limiter.silence() }

// WarnSometimes logs a warning of Grove itself unless one of the same topic was logged in the last ten seconds.
func (l *Logger) WarnSometimes(topic, msg string, args ...any) {
	if l.limiter.allow(topic, time.Now()) {
		l.Logger.Warn(msg, args...)
	}
}

// Log implements hclog.Logger.
func (l *Logger) Log(level hclog.Level, msg string, args ...any) {
	to := slog.LevelDebug
	if level >= hclog.Warn && level != hclog.Off && !harmless[msg] && !l.aboutStopped(args) && l.limiter.allow(msg, time.Now()) {
		to = slog.LevelWarn
	}
	ctx := context.Background()
	if !l.Logger.Enabled(ctx, to) {
		return
	}
	if l.name != "" {
		msg = l.name + ": " + msg
	}
	args = append(l.args[:len(l.args):len(l.args)], args...)
	for i := 0; i < len(args); i += 2 {
		if args[i] == "err" { // as raft-wal calls it
			args[i] = "error"
		}
	}
	l.Logger.Log(ctx, to, msg, args...)
}

// Trace implements hclog.Logger.
func (l *Logger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }

// Debug implements hclog.Logger.
func (l *Logger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }

// Info implements hclog.Logger.
func (l *Logger) Info(msg string, args ...any) { l.Log(hclog.Info, msg, args...) }

// Warn implements hclog.Logger.
func (l *Logger) Warn(msg string, args ...any) { l.Log(hclog.Warn, msg, args...) }

// Error implements hclog.Logger.
func (l *Logger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

// IsTrace implements hclog.Logger.
func (l *Logger) IsTrace() bool { return false }

// IsDebug implements hclog.Logger.
func (l *Logger) IsDebug() bool { return l.Logger.Enabled(context.Background(), slog.LevelDebug) }

// IsInfo implements hclog.Logger.
func (l *Logger) IsInfo() bool { return l.IsDebug() }

// IsWarn implements hclog.Logger.
func (l *Logger) IsWarn() bool { return l.Logger.Enabled(context.Background(), slog.LevelWarn) }

// IsError implements hclog.Logger.
func (l *Logger) IsError() bool { return l.IsWarn() }

// SetLevel implements hclog.Logger. The slog.Logger decides.
func (l *Logger) SetLevel(hclog.Level) {}

// GetLevel implements hclog.Logger.
func (l *Logger) GetLevel() hclog.Level {
	if l.IsDebug() {
		return hclog.Debug
	}
	return hclog.Warn
}

// ImpliedArgs implements hclog.Logger.
func (l *Logger) ImpliedArgs() []any { return l.args }

// Name implements hclog.Logger.
func (l *Logger) Name() string { return l.name }

// With implements hclog.Logger.
func (l *Logger) With(args ...any) hclog.Logger {
	derived := *l
	derived.args = append(l.args[:len(l.args):len(l.args)], args...)
	return &derived
}

// Named implements hclog.Logger.
func (l *Logger) Named(name string) hclog.Logger {
	if l.name != "" {
		name = l.name + "." + name
	}
	return l.ResetNamed(name)
}

// ResetNamed implements hclog.Logger.
func (l *Logger) ResetNamed(name string) hclog.Logger {
	derived := *l
	derived.name = name
	return &derived
}

// StandardLogger implements hclog.Logger.
func (l *Logger) StandardLogger(*hclog.StandardLoggerOptions) *stdlog.Logger {
	return slog.NewLogLogger(l.Logger.Handler(), slog.LevelDebug)
}

// StandardWriter implements hclog.Logger.
func (l *Logger) StandardWriter(opts *hclog.StandardLoggerOptions) io.Writer {
	return l.StandardLogger(opts).Writer()
}
