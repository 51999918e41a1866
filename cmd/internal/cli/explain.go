package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// explainTimeout limits the time that a command spends looking for the reason of an error.
const explainTimeout = 2 * time.Second

// ExplainFailure adds the server's reason to err if the server opened no session, did not answer, or failed. ZooKeeper's
// protocol has no field for the reason, so ExplainFailure asks for it separately. It uses its own timeout, because that of
// the command may have expired.
func (a *AdminClient) ExplainFailure(ctx context.Context, err error) error {
	silent := errors.Is(err, context.DeadlineExceeded) || errors.Is(err, sdk.CodeConnectionLoss)
	if !silent && !errors.Is(err, sdk.CodeSystemError) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), explainTimeout)
	defer cancel()
	unanswered := errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, client.ErrNoSession)
	if silent && !a.Explicit {
		quick, cancel := context.WithTimeout(ctx, explainTimeout/2)
		report, _, reportErr := a.conn.ClusterReport(quick)
		cancel()
		if reason := NotServingReason(report); reason != "" {
			return fmt.Errorf("%w; %s", err, reason)
		}
		if reportErr == nil && unanswered {
			return a.explainCompiling(ctx, err)
		}
		if reportErr == nil {
			return err
		}
	}
	if errors.Is(err, client.ErrNoSession) && a.conn.speaksHTTP(ctx) {
		return fmt.Errorf("%w; that port speaks HTTP or etcd's protocol: give --server the port of listen.zookeeper or listen.zookeeper_tls", err)
	}
	var status ServerStatus
	address, adminErr := a.Locate(ctx)
	if adminErr == nil {
		adminErr = a.GetJSON(ctx, address, "/status", &status)
	}
	switch known := adminErr == nil; {
	case errors.Is(adminErr, ErrStarting):
		return fmt.Errorf("%w; %v", err, adminErr)
	case known && silent && !status.Serving:
		return fmt.Errorf("%w; %s says: %s", err, status.Node, status.Why)
	case known && unanswered:
		return a.explainCompiling(ctx, err)
	case known && !silent && len(status.Warnings) > 0:
		return fmt.Errorf("%w; %s says: %s", err, status.Node, strings.Join(status.Warnings, "; "))
	case !known && (!silent || errors.Is(err, client.ErrNoSession)):
		if errors.Is(err, client.ErrNoSession) && !a.Explicit {
			err = AdvisePort(err, a.conn.Servers)
		}
		if errors.Is(adminErr, ErrAdminOff) {
			return fmt.Errorf("%w; read the server's log", err)
		}
		if a.Explicit {
			return fmt.Errorf("%w; the admin port %s gave no reason: read the server's log", err, a.Address)
		}
		return fmt.Errorf("%w; the server's admin port tells why: name it with --admin HOST:PORT", err)
	}
	return err
}

// AdvisePort extends the error of servers that accept a connection and do not answer, unless they have a usual client port.
func AdvisePort(err error, servers string) error {
	servers = parse.WithPorts(servers, parse.PlainPort) + ","
	if IsUnreachable(err) || strings.Contains(servers, ":"+parse.PlainPort+",") || strings.Contains(servers, ":"+parse.SecurePort+",") {
		return err
	}
	return fmt.Errorf("%w; that port may speak another protocol: the client port is %s by default, or %s with TLS", err, parse.PlainPort, parse.SecurePort)
}

// speaksHTTP reports whether --server is one address that answers HTTP. An HTTP server takes a ZooKeeper handshake for the
// start of a line, and waits for the rest in silence.
func (c *Connection) speaksHTTP(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, explainTimeout/4)
	defer cancel()
	secure, err := c.TLSConfig()
	if err != nil || strings.Contains(c.Servers, ",") {
		return false
	}
	probe := "ruok" + strings.Repeat("\r\n", 16) // the etcd port waits for as many bytes as the HTTP/2 preface has
	reply, _ := FourLetterWord(ctx, client.Config{TLS: secure}, c.Servers, probe)
	return strings.HasPrefix(reply, "HTTP/")
}

// explainCompiling extends the error of a request without an answer if the server is compiling the module of a rule.
func (a *AdminClient) explainCompiling(ctx context.Context, err error) error {
	var rules []admit.RuleStatus
	address, locateErr := a.Locate(ctx)
	if locateErr != nil || a.GetJSONWithLogin(ctx, address, "/validators", &rules) != nil {
		return err
	}
	for _, r := range rules {
		if r.Module != "" && r.Mode != admit.Off && !r.Ready && r.Error == "" && r.Quarantined == 0 {
			return fmt.Errorf("%w; the server is compiling the module of the rule %s, and a write that waits for it may still happen: "+
				"if it does not, repeat the command or raise --timeout", err, r.Name)
		}
	}
	return err
}
