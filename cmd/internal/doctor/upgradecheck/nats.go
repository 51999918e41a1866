package upgradecheck

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/plugins"
)

var errNoDirectory = errors.New("the server does not name its ports: add conf to zookeeper.four_letter_words")

// checkNATSVersion finds external NATS servers to which this release publishes nothing. Upgraded members say that
// themselves. Until all are upgraded, the command asks the servers. It then only warns, because the last release does not
// report nats.jetstream.
func checkNATSVersion(ctx context.Context, c *Cluster) (found doctor.Findings, err error) {
	if c.Report.Directory != nil && !c.Report.Directory.ExternalNATS {
		return nil, nil
	}
	probes, err := c.vitals()
	for _, p := range probes {
		if f := publisherOf(p); c.isUpgraded(p.ID) && strings.Contains(f.LastError+f.Warning, nats.HidesGaps) {
			return doctor.Findings{problem("", "%s publishes nothing: %s", p.ID, cmp.Or(f.Warning, f.LastError))}, nil
		}
	}
	isDecided := func(p doctor.Probe) bool {
		f := publisherOf(p)
		return f.Name == "" || c.isUpgraded(p.ID) && f.State == plugins.Running
	}
	if err == nil && !slices.ContainsFunc(probes, func(p doctor.Probe) bool { return !isDecided(p) }) {
		return nil, nil
	}
	if c.Report.Directory == nil {
		return nil, errNoDirectory
	}
	finding := problem
	if slices.ContainsFunc(c.Report.Members, func(m zookeeper.MemberReport) bool { return !c.isUpgraded(m.ID) }) {
		finding = warning
	}
	err = nil
	for server := range strings.SplitSeq(c.Report.Directory.URLs["external_nats"], ",") {
		version, askErr := askVersion(ctx, server, c.Server)
		if askErr != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", server, askErr))
		} else if nats.CheckServerVersion(version) != nil {
			found = append(found, finding("if you use the stream, upgrade nats-server first; see 'grove manual nats-external'",
				"unless nats.jetstream is false, the new release will publish nothing to %s, because nats-server %s %s", server, version, nats.HidesGaps))
		}
	}
	return found, err
}

// publisherOf returns the built-in NATS frontend of a member, or the zero value.
func publisherOf(p doctor.Probe) doctor.Frontend {
	if i := slices.IndexFunc(p.Frontends, func(f doctor.Frontend) bool { return f.Name == natsFrontend }); i >= 0 {
		return p.Frontends[i]
	}
	return doctor.Frontend{}
}

// maxGreeting limits the bytes of a NATS server's first line.
const maxGreeting = 64 << 10

// askVersion reads the line with which a NATS server greets every client, before TLS and the login. It sends nothing.
func askVersion(ctx context.Context, server, member string) (string, error) {
	if !strings.Contains(server, "://") {
		server = "nats://" + server
	}
	at, err := url.Parse(server)
	if err != nil {
		return "", err
	}
	if host, _, _ := net.SplitHostPort(member); cli.IsLoopback(at.Hostname()) && !cli.IsLoopback(host) {
		return "", errors.New("only the member's machine can reach it")
	}
	conn, err := network.Dial(ctx, net.JoinHostPort(at.Hostname(), cmp.Or(at.Port(), "4222")), nil)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	line, _ := bufio.NewReader(io.LimitReader(conn, maxGreeting)).ReadString('\n') // a part of the line is no valid JSON
	var info struct{ Version string }
	if json.Unmarshal([]byte(strings.TrimPrefix(line, "INFO ")), &info) != nil || info.Version == "" {
		return "", errors.New("it does not tell its version")
	}
	return info.Version, nil
}

// checkNATSUsers names the permissions that an external NATS server must give. Grove cannot read them.
func checkNATSUsers(_ context.Context, c *Cluster) (doctor.Findings, error) {
	if c.Report.Directory == nil {
		return nil, errNoDirectory
	}
	if !c.Report.Directory.ExternalNATS {
		return nil, nil
	}
	return doctor.Findings{warning("let Grove's NATS user publish to $JS.ACK.>, and the subscribers to grove-service.>",
		"the new libraries need further permissions at the external NATS servers, which Grove cannot see")}, nil
}

// checkJetStream finds programs that use the embedded JetStream. All members have the same streams and consumers.
func checkJetStream(ctx context.Context, c *Cluster) (found doctor.Findings, err error) {
	if directory := c.Report.Directory; directory != nil {
		if _, isEmbedded := directory.URLs[natsFrontend]; !isEmbedded {
			return nil, nil
		}
	}
	isSilent := func(p doctor.Probe) bool {
		f := publisherOf(p)
		return p.ID == c.Report.Node && f.Name != "" && f.State != plugins.Running
	}
	if slices.ContainsFunc(c.Probes, isSilent) {
		return nil, fmt.Errorf("NATS does not run on %s", c.Report.Node)
	}
	metrics, err := c.command(ctx, c.Report.Node, "monitor")
	if err != nil {
		return nil, err
	}
	resting, exists := sum(metrics, "grove_frontend_nats_resting")
	streams, _ := sum(metrics, "grove_frontend_nats_account_streams")
	if !exists || resting > 0 && streams == 0 {
		return nil, nil
	}
	return doctor.Findings{
		warning("if a program reads old messages without one, set nats.rest to false",
			"the new release deletes the streams of the embedded JetStream when it has no durable consumer"),
		warning("confirm the upgrade, then give them the new library; see 'grove manual nats-jetstream'",
			"programs have used the embedded JetStream, which a later release will lack"),
	}, nil
}

// sum adds the series of a metric.
func sum(metrics map[string]any, name string) (total float64, exists bool) {
	for series, value := range metrics {
		if number, ok := value.(float64); ok && strings.HasPrefix(series, name+"{") {
			total, exists = total+number, true
		}
	}
	return total, exists
}
