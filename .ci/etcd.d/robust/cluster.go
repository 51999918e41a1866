package main

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
)

const (
	superuser   = "super:admin"
	superDigest = "digest:super:xQJmxLMiHGwaqBvst5y6rkB6HQs="
)

// member is one server.
type member struct {
	*testcluster.Server
	started bool // stays true after a crash, so that recover does not hide one
}

func (m *member) String() string { return m.ID }

// cluster is the servers. Only the main goroutine starts and ends them.
type cluster struct {
	*testcluster.Cluster
	grove, feed string
	members     []*member
}

// newCluster returns servers without data, which reach each other through a relay. The caller must call Close.
func newCluster(o options) (*cluster, error) {
	if err := testcluster.CheckRelay(); err != nil {
		return nil, err
	}
	servers, err := testcluster.New(testcluster.Options{Program: cmp.Or(o.release, o.grove), Dir: o.dir, Servers: o.members, Relay: true})
	if err != nil {
		return nil, err
	}
	c := &cluster{Cluster: servers, grove: o.grove, feed: o.feed}
	for _, s := range c.Servers {
		c.members = append(c.members, &member{Server: s})
	}
	return c, nil
}

// bootstrap starts the servers, and waits until they serve. If they run the last release, it then replaces that.
func (c *cluster) bootstrap(ctx context.Context) error {
	if err := c.recover(ctx); err != nil {
		return err
	}
	for _, m := range c.members {
		if m.Program != c.grove {
			m.kill()
			m.Program = c.grove
		}
	}
	return c.recover(ctx)
}

// recover starts the servers that do not run, and waits until every member answers a linearizable read.
func (c *cluster) recover(ctx context.Context) error {
	for _, m := range c.members {
		if !m.started {
			if err := c.start(m); err != nil {
				return err
			}
		}
	}
	for _, m := range c.members {
		if err := until(ctx, m.ID+" serves etcd's clients", m.healthy); err != nil {
			return err
		}
	}
	return nil
}

// start starts a server, which takes many snapshots. Its output goes to a file beside its data.
func (c *cluster) start(m *member) error {
	flags := []string{"--cluster.members=" + testcluster.Members(c.Servers), "--listen.http=off",
		"--nats.enabled=false", "--etcd.listen=" + m.Etcd, "--etcd.progress=100ms", "--snapshot.entries=200", "--snapshot.interval=1s",
		"--auth.super=" + superDigest, "--log.level=debug"} // only then does it log that it has installed a snapshot
	if c.feed != "" {
		flags = append(flags, "--feed.max_bytes="+c.feed)
	}
	m.started = true
	return m.Start(flags...)
}

// kill ends the server as a crash does.
func (m *member) kill() {
	m.Kill()
	m.started = false
}

// leader waits until a member leads, and returns it.
func (c *cluster) leader(ctx context.Context) (*member, error) {
	index := -1
	err := until(ctx, "a member leads", func() bool {
		index = slices.IndexFunc(c.members, func(m *member) bool { return m.Status().Role == "leader" })
		return index >= 0
	})
	if err != nil {
		return nil, err
	}
	return c.members[index], nil
}

var web = &http.Client{Timeout: 10 * time.Second, Transport: new(http.Transport)} // without a proxy

// healthy reports whether the page /health of etcd's port answers with success and JSON.
func (m *member) healthy() bool {
	response, err := web.Get("http://" + m.Etcd + "/health")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(new(any)) == nil && response.StatusCode == http.StatusOK
}
