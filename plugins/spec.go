package plugins

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/grove-coordination/grove/plugins/confine"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// Spec is one plugin as the configuration names it.
type Spec struct {
	Name     string // unique; for logs, metrics and status
	Command  string // executable, looked up in PATH if it has no slash
	Args     []string
	Env      []string // more environment variables, each as NAME=VALUE; the status and the log hide the values
	Settings []byte   // handed to the plugin: a JSON object, nil for none
	Grant    Grant    // what it may do; the zero value grants sessions that can do nothing
	SHA256   string   // of the executable, in hexadecimal; "" for any
	Folder   string   // for its socket, if the system has no folder for temporary files; "" for none

	// Inherited has variables of this process, each as NAME=VALUE. Env overrides them. The log does not hide their values.
	Inherited []string

	// Limits returns what Command must not use at this moment. Nil: the process has no sandbox.
	Limits func() confine.Limits
	// NeedsSandbox says that Command must not start on a system that cannot enforce all limits.
	NeedsSandbox bool
	// Trusted says that the operator has turned the sandbox off. It is only for the status.
	Trusted bool

	// Listen is the address of a socket that stays open across restarts of Command; "" for none. See [plugin.Listener].
	Listen string
	// CertificateFile and KeyFile, in PEM, add TLS to that socket. The supervisor reads them again when they change.
	CertificateFile, KeyFile string

	// Linger applies to all feeds of the plugin, and Backpressure to those that ask for it; see [sdk.Following].
	Linger       time.Duration
	Backpressure bool

	// FeedMemory limits the bytes that large transactions take on their way to the plugin, in all its feeds together. A feed
	// ends with a [sdk.CompactedError] at a transaction that does not fit. 0 means no limit.
	FeedMemory int64

	// DigestLogin says that every identity of the scheme digest counts as the login that the server requires.
	DigestLogin bool

	// Builtin replaces Command for a frontend that runs in this process. The supervisor calls it at each start. The grant
	// holds, but nothing ends a frontend that hangs, and a panic outside its Serve ends the process.
	Builtin func(*slog.Logger) sdk.Frontend
	// Explain gives a built-in frontend the refusals that a plugin gets, which name a missing grant and the remedy.
	Explain bool
}

// Host returns the host that a [Supervisor] would give the plugin, for tests. Unlike [Limit], it knows the plugin's name,
// and first creates the key roots of the grant.
func (s Spec) Host(ctx context.Context, server sdk.Host) (sdk.Host, error) {
	host := s.limit(server)
	if err := host.prepareKeyRoots(ctx); err != nil {
		return nil, err
	}
	return host, nil
}

func (s Spec) limit(server sdk.Host) *limited {
	host := newLimited(server, s.Name, s.Grant, feedPace{s.Linger, s.Backpressure})
	host.feedMemory, host.explains, host.strangers.digest = newFeedMemory(s.FeedMemory), s.explains(), s.DigestLogin
	return host
}

// same reports whether two specs describe the same plugin. It cannot tell two functions apart.
func (s Spec) same(other Spec) bool {
	s.Builtin, other.Builtin = nil, nil
	s.Limits, other.Limits = nil, nil
	return reflect.DeepEqual(s, other)
}

// explains reports whether the reply to an operation that lacks a grant or an ACL gets an [sdk.Refusal] with the remedy.
// Grove's own frontends have their own words for that.
func (s Spec) explains() bool {
	own := len(s.Args) >= 2 && s.Args[0] == "frontend" && (s.Args[1] == "nats" || s.Args[1] == "etcd")
	return !own && (s.Builtin == nil || s.Explain)
}

// pin is the digest in bytes, nil for none.
func (s Spec) pin() ([]byte, error) {
	if s.SHA256 == "" {
		return nil, nil
	}
	sum, err := hex.DecodeString(s.SHA256)
	if err != nil || len(sum) != sha256.Size {
		return nil, fmt.Errorf("sha256: %q must have %d hexadecimal digits", s.SHA256, 2*sha256.Size)
	}
	return sum, nil
}

// frontend returns a frontend that starts the plugin each time it is served.
func (s Spec) frontend(log *slog.Logger, port *port) (sdk.Frontend, error) {
	if s.Listen != "" && s.Builtin != nil || s.Listen == "" && s.CertificateFile != "" {
		return nil, errors.New("listen needs a command, and a certificate needs listen")
	}
	if s.Builtin != nil {
		return &builtin{name: s.Name, log: log.With("plugin", s.Name), create: s.Builtin, settings: s.Settings}, nil
	}
	if s.Command == "" {
		return nil, errors.New("command: must be set")
	}
	pin, err := s.pin()
	if err != nil {
		return nil, err
	}
	command := plugin.Command{
		Name: s.Name, Path: s.Command, Args: s.Args, Settings: s.Settings, SHA256: pin, Log: log, Folder: s.Folder,
		Env: slices.Concat(s.Inherited, s.Env), Sandbox: s.sandbox(),
	}
	if s.Listen != "" {
		command.Socket = func() (*os.File, error) { return port.open(s.Listen) }
	}
	if s.CertificateFile != "" {
		pair, err := pemfile.NewReloader(s.CertificateFile, s.KeyFile, log)
		if err != nil {
			return nil, fmt.Errorf("tls: %w", err)
		}
		command.Certificate = pair.Certificate
	}
	return plugin.New(command), nil
}
