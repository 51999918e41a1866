package http

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/usage"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// The limits of a Server. The manual has them too.
const (
	headerTimeout = 5 * time.Second
	readTimeout   = 30 * time.Second // for a whole request
	writeTimeout  = 30 * time.Second // for a whole answer, and for each event
	idleTimeout   = time.Minute
	headerLimit   = 16 << 10
	endTimeout    = 2 * time.Second // for answers under way when the server stops

	readingTaskTimeout = 30 * time.Second // for an export, a dry run or the trial of a rule, once it has its turn

	answerTimeout = time.Minute     // for an operation; a validator that is compiled can take as long
	stallTime     = 2 * time.Second // after which a snapshot that is not read gives its place to a request that waits

	// The places for requests at a time; package places divides them.
	maxRequests  = 256  // likewise for renewals, and for releases
	maxWatches   = 768  // requests for changes
	maxWaits     = 3072 // requests for locks
	maxSnapshots = 3

	maxCallers    = 1536 // sessions at a time
	maxPerUser    = 1024 // of them for one user
	maxPerAddress = 60   // of them from one address, without a user
)

// Config is how a Server serves. All fields but Listener are optional. The functions may be called by many goroutines at
// once.
type Config struct {
	Listener net.Listener // already listening; Serve closes it
	TLS      *tls.Config  // nil: the traffic is not encrypted

	Hosts   []string // names of this server, beside localhost and all addresses, that a request without TLS can be for
	Require []string // schemes, one of which a caller must prove: digest, sasl, x509; none: nothing

	// Subject converts the subject of a client certificate to the form that ACLs have.
	Subject func(rawSubject []byte) string
	// Login returns the identities that a user and a password prove, beside that of the scheme digest.
	Login func(user, password string) []sdk.Identity
	// WrongPassword reports whether the configuration has another password for a user. A refusal and /v1/whoami then say
	// so. It may be nil.
	WrongPassword func(mechanism, user, password string) bool
	// Edition returns a number that changes when the superusers do. Requests do not share sessions across a change, so a
	// new superuser has its rights at once.
	Edition func() uint64
	Logins  sdk.LoginGuard // logs, counts and slows down failed logins

	MaxData       int  // largest sdk.Op.Size of a write, if the host allows more; wire.DefaultFrameLimit
	ShowAddresses bool // show the addresses of clients to every caller; otherwise only with the right sessions

	// Validators lists the rules that a caller with these identities may see. Only a
	// trusted one, who has the right rules, may see writes and data. The identities of a superuser include sdk.Super.
	Validators func(who []sdk.Identity, trusted bool) any
	// ValidatorsAt is Validators with only the rules that cover a node. If it is nil, no caller can ask for those.
	ValidatorsAt func(who []sdk.Identity, trusted bool, path string) any
	// RuleTotals returns the counters of the rules in Validators, summed over all members, and the members that are missing.
	RuleTotals func(ctx context.Context, who []sdk.Identity) (totals map[string]map[string]int64, missing []string)
	// ClusterDenials lists the refused writes of all members, with the reasons that a caller may see. The
	// caller has these identities, and that of the scheme digest for the user and the password, which may be empty.
	ClusterDenials func(ctx context.Context, who []sdk.Identity, user, password string) sdk.ClusterDenials
	// DenialCounts returns the counts of audit mode, for a caller as in ClusterDenials; nil: the server has none.
	DenialCounts func(ctx context.Context, who []sdk.Identity, user, password string) sdk.DenialCounts

	Subtrees  Subtrees             // nil: no export, import and copy
	Rules     Rules                // nil: rules can only be listed
	Counters  func() Counters      // what this server has done since its start
	Frontends func(super bool) any // lists the plugin processes, shown as JSON; super says that the caller has the right members

	// Inspector may be nil. The list of locks then has only what the caller can read, and /v1/whoami needs a leader.
	Inspector Inspector

	Consumers ConsumerLister // nil: /v1/consumers is not implemented

	// Uses lists the uses that a caller with these identities may see; nil: /v1/uses is not implemented.
	Uses func(ctx context.Context, who []sdk.Identity) ([]usage.Use, error)

	KeyRoot sdk.KeyRoot // of etcd's clients; "": /v1/keys is not implemented

	Providers func() []Provider // that the console offers for logins; nil: none

	Doctor Doctor // nil: /v1/doctor is not implemented, and /v1/members has no versions and disks

	Logger *slog.Logger // slog.Default
}

func (c Config) withDefaults() Config {
	c.MaxData = cmp.Or(c.MaxData, wire.DefaultFrameLimit)
	c.Logger = cmp.Or(c.Logger, slog.Default())
	if c.Subject == nil {
		c.Subject = func([]byte) string { return "" }
	}
	if c.Login == nil {
		c.Login = func(string, string) []sdk.Identity { return nil }
	}
	if c.Validators == nil {
		c.Validators = func([]sdk.Identity, bool) any { return []any{} }
	}
	if c.Counters == nil {
		c.Counters = func() Counters { return Counters{} }
	}
	if c.Frontends == nil {
		c.Frontends = func(bool) any { return []any{} }
	}
	if c.ClusterDenials == nil {
		c.ClusterDenials = func(context.Context, []sdk.Identity, string, string) sdk.ClusterDenials {
			return sdk.ClusterDenials{}
		}
	}
	return c
}
