//go:build slow

package subscribers

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/cmd/internal/checks/program"
)

// newNATSCluster starts three nats-servers of the version in go.mod with their default settings, and creates a stream
// with the name, the subjects and the replicas of Grove's.
func newNATSCluster(t *testing.T) *cluster {
	c := &cluster{t: t, unused: reserve(t, program.Build(t, "github.com/nats-io/nats-server/v2"), 3)}
	for len(c.unused) > 0 {
		c.newMember()
	}
	for _, m := range c.members {
		host, port, err := net.SplitHostPort(m.NATS)
		must(t, err)
		m.joins = []string{
			"--name", m.ID, "--addr", host, "--port", port, "--jetstream", "--store_dir", m.Dir,
			"--cluster_name", "nats", "--cluster", routeOf(m), "--routes", strings.Join(c.addresses(routeOf), ","),
		}
		c.start(m)
	}
	p := &publisher{cluster: c}
	defer p.close()
	until(t, func() error {
		if err := p.connect(); err != nil {
			return err
		}
		_, err := p.js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "GROVE", Subjects: []string{"grove.>"}, Replicas: 3})
		return err
	})
	c.awaitCopies()
	return c
}

func routeOf(m *member) string { return "nats://" + m.Peer }

// stopAsLameDuck stops a nats-server in the way that NATS recommends for an upgrade, and waits for its end.
func (c *cluster) stopAsLameDuck(m *member) {
	pid := m.Pid()
	if pid == 0 {
		c.t.Fatalf("%s does not run", m.ID)
	}
	if out, err := exec.Command(m.Program, "--signal", fmt.Sprint("ldm=", pid)).CombinedOutput(); err != nil {
		c.t.Fatalf("%v\n%s", err, out)
	}
	c.awaitEnd(m)
}

// publishTimeout is short, so that a lost message adds little to the pauses of the consumers.
const publishTimeout = 250 * time.Millisecond

// publisher stores the events in the stream of a cluster of nats-servers.
type publisher struct {
	cluster *cluster
	js      jetstream.JetStream // nil without a connection
}

func (p *publisher) connect() error {
	if p.js != nil {
		return nil
	}
	conn, err := nats.Connect(strings.Join(p.cluster.addresses(natsOf), ","), nats.ReconnectWait(publishTimeout), nats.MaxReconnects(-1))
	if err == nil {
		p.js, err = jetstream.New(conn)
	}
	return err
}

func (p *publisher) write(event int64) error {
	if err := p.connect(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(p.cluster.t.Context(), publishTimeout)
	defer cancel()
	id := strconv.FormatInt(event, 10)
	msg := &nats.Msg{Subject: strings.TrimSuffix(events, "*") + id, Header: nats.Header{"Grove-Kind": {"created"}, "Grove-Path": {"/events/" + id}}}
	_, err := p.js.PublishMsg(ctx, msg, jetstream.WithMsgID(id), jetstream.WithRetryAttempts(0))
	return err
}

func (p *publisher) close() {
	if p.js != nil {
		p.js.Conn().Close()
		p.js = nil
	}
}
