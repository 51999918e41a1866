package cli

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/doctor/survey"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk/client"
)

// maxWordReply limits the bytes that a command reads of the reply to a four-letter word.
const maxWordReply = 1 << 20

// FourLetterWord sends a four-letter word to a server and returns the reply.
func FourLetterWord(ctx context.Context, config client.Config, server, word string) (string, error) {
	conn, err := network.Dial(ctx, server, config.TLS)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })() // makes the read below return
	if _, err := io.WriteString(conn, word); err != nil {
		return "", err
	}
	reply, err := io.ReadAll(io.LimitReader(conn, maxWordReply))
	if len(reply) > 0 {
		err = nil // a partial reply is good enough
	} else if ctx.Err() != nil {
		err = ctx.Err()
	}
	return string(reply), err
}

// errNoReport means that a server does not know the four-letter word memb: it is not Grove.
var errNoReport = survey.ErrNoReport

// silentError is errNoReport for a connection that has ended without a word, so the server may also be down.
type silentError struct{}

// Error implements error.
func (silentError) Error() string { return errNoReport.Error() }

// Unwrap returns both meanings.
func (silentError) Unwrap() []error { return []error{errNoReport, io.EOF} }

// ClusterReport asks the servers of --server in turn for the state of their cluster, and prefers a server that serves.
// It returns the report and the address of the server that sent it. It needs no session, so it also works without a quorum.
func (c *Connection) ClusterReport(ctx context.Context) (report *zookeeper.ClusterReport, server string, err error) {
	result, err := c.survey(ctx, survey.Choose)
	return result.Report, result.Server, err
}

// Examine is ClusterReport for a command that tells how the members are. It also asks addresses that are not in --server.
func (c *Connection) Examine(ctx context.Context) (survey.Result, error) {
	return c.survey(ctx, survey.Examine)
}

func (c *Connection) survey(ctx context.Context, ask func(context.Context, []string, survey.Fetch) survey.Result) (survey.Result, error) {
	secure, err := c.TLSConfig() // a word has no session, so a certificate widens nothing
	if err == nil {
		_, err = c.credentials() // a mistake in them must not pass unnoticed
	}
	if err != nil {
		return survey.Result{}, err
	}
	result := ask(ctx, splitList(c.Servers), func(ctx context.Context, address string) (*zookeeper.ClusterReport, error) {
		return FetchClusterReport(ctx, address, secure)
	})
	if result.Report != nil {
		c.asked.Store(result.Server, true)
		return result, nil
	}
	for _, a := range result.Answers {
		if !IsTLSRefusal(err) { // that is the cause, even if the next server is down
			err = fmt.Errorf("connect to %s: %w", a.Address, a.Err)
		}
	}
	if silent := result.Silent(); len(silent) > 1 && !IsTLSRefusal(err) {
		err = fmt.Errorf("%w; no report came from %s either", err, strings.Join(silent[:len(silent)-1], ", "))
	}
	return result, err
}

// FetchClusterReport asks one server for the state of its cluster, with TLS unless secure is nil.
func FetchClusterReport(ctx context.Context, server string, secure *tls.Config) (*zookeeper.ClusterReport, error) {
	text, err := FourLetterWord(ctx, client.Config{TLS: secure}, server, "memb")
	if err != nil {
		return nil, err
	}
	if text == "" {
		return nil, silentError{}
	}
	report := new(zookeeper.ClusterReport)
	if !strings.HasPrefix(text, "{") || json.Unmarshal([]byte(text), report) != nil {
		return nil, errNoReport
	}
	return report, nil
}

// NotServingReason returns the name of the report's server and why it serves no clients. It returns "" if the server does
// serve them, or if report is nil.
func NotServingReason(report *zookeeper.ClusterReport) string {
	if report == nil || report.Problem == "" {
		return ""
	}
	return report.Node + " says: " + report.Problem
}
