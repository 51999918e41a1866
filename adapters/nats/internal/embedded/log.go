package embedded

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/grove-coordination/grove/sdk"
)

// UnreachableAddress is an address that a server can advertise so that no other server connects to it directly. The system
// refuses to connect to a broadcast address, so nothing is sent. The log shows these failures only at the level debug.
const UnreachableAddress = "255.255.255.255:1"

// RouteUser is the user of the routes between members. The log shows its failed logins only at the level debug, because
// nats-server also reports one for a route that closes during its login. The check of the password logs the real ones.
const RouteUser = "grove"

// badRecord matches the warning of nats-server before it cuts a block of messages, and captures the name of the file.
var badRecord = regexp.MustCompile(`^Filestore \[\S+\] indexCacheBuf corrupt record state in (.+\.blk): `)

// serverLog passes the log lines of nats-server to slog, and its fatal errors to Start.
type serverLog struct {
	log         *slog.Logger
	fatal       chan<- string
	guard       sdk.LoginGuard    // may be nil
	shortened   func(file string) // may be nil
	lastWarning atomic.Int64      // when the last warning or error was logged, in Unix nanoseconds
	writeFailed atomic.Bool       // the server has logged a write error
}

var _ server.Logger = (*serverLog)(nil)

func (l *serverLog) write(level slog.Level, format string, v []any) {
	text := format // without arguments, the server has already formatted the text
	if len(v) > 0 {
		text = fmt.Sprintf(format, v...)
	}
	if level >= slog.LevelWarn && isWriteError(text) {
		l.writeFailed.Store(true)
	}
	if level >= slog.LevelWarn && l.shortened != nil {
		if found := badRecord.FindStringSubmatch(text); found != nil {
			l.shortened(found[1])
		}
	}
	if level >= slog.LevelWarn && (l.leaveToGuard(text) || harmless(text) || !l.mayWarn(time.Now())) {
		level = slog.LevelDebug
	}
	l.log.Log(context.Background(), level, text)
}

// leaveToGuard reports whether a line is about a failed login of a client, which the guard logs. It tells the guard about a
// refused certificate, of which nats-server gives no other notice.
func (l *serverLog) leaveToGuard(text string) bool {
	remote, rest, ofClient := strings.Cut(text, " - cid:")
	if l.guard == nil || !ofClient {
		return false
	}
	if _, why, ok := strings.Cut(rest, " - TLS handshake error: "); ok {
		address, _, _ := net.SplitHostPort(remote) // "" if it is not known
		return sdk.ReportCertificate(l.guard, frontendName, address, errors.New(why))
	}
	return strings.Contains(rest, " - "+server.ErrAuthentication.Error())
}

// harmlessTexts holds parts of the warnings for which nats-server exports no name.
var harmlessTexts = []string{
	"Waiting for routing to be established", "Metalayer blocking snapshot", "Health check OK", "resetting first sequence",
	"has not established contact with a meta leader",                        // at each start; the adapter reports what lasts
	"will only fetch valid account keys", "Malformed JetStream API Request", // about a stream account that this server has not opened yet
}

// harmless reports whether a warning is about something that happens in every healthy NATS cluster of embedded servers.
func harmless(text string) bool {
	has := func(part string) bool { return strings.Contains(text, part) }
	if has(" - rid:") && strings.HasSuffix(text, server.ErrAuthentication.Error()+` - User "`+RouteUser+`"`) {
		return true
	}
	return has(UnreachableAddress) || has(server.ErrStoreClosed.Error()) || slices.ContainsFunc(harmlessTexts, has)
}

// mayWarn allows one warning a second, so that clients cannot flood the log.
func (l *serverLog) mayWarn(now time.Time) bool {
	last := l.lastWarning.Load()
	return time.Duration(now.UnixNano()-last).Abs() >= time.Second && l.lastWarning.CompareAndSwap(last, now.UnixNano())
}

func (l *serverLog) Noticef(format string, v ...any) { l.write(slog.LevelDebug, format, v) }
func (l *serverLog) Warnf(format string, v ...any)   { l.write(slog.LevelWarn, format, v) }
func (l *serverLog) Errorf(format string, v ...any)  { l.write(slog.LevelError, format, v) }
func (l *serverLog) Debugf(format string, v ...any)  { l.write(slog.LevelDebug, format, v) }
func (l *serverLog) Tracef(format string, v ...any)  { l.write(slog.LevelDebug, format, v) }

func (l *serverLog) Fatalf(format string, v ...any) {
	select {
	case l.fatal <- fmt.Sprintf(format, v...):
	default:
	}
}
