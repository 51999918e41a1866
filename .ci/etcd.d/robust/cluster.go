package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	portsOfMember = 4
	superuser     = "super:admin"
	superDigest   = "digest:super:xQJmxLMiHGwaqBvst5y6rkB6HQs="
)

// member is one server. Its addresses stay the same from one process to the next.
type member struct {
	name, dir                    string
	etcd, zookeeper, admin, peer string
	process                      *exec.Cmd // nil while it does not run
}

func (m *member) String() string { return m.name }

// cluster is the servers. Only the main goroutine starts and ends them.
type cluster struct {
	grove, feed string
	members     []*member
	relay       *relay
}

// startCluster starts servers without data, and waits until they serve. The cluster must be closed, also after an error.
func startCluster(ctx context.Context, o options) (*cluster, error) {
	c := &cluster{grove: o.grove, feed: o.feed}
	for i := range o.members {
		m := &member{name: fmt.Sprint("member", i+1)} // long enough for the relay to find it among other bytes
		m.dir = filepath.Join(o.dir, m.name)
		for j, address := range []*string{&m.etcd, &m.zookeeper, &m.admin, &m.peer} {
			*address = "127.0.0.1:" + o.ports[portsOfMember*i+j]
		}
		c.members = append(c.members, m)
	}
	c.relay = newRelay(c.members)
	if err := errors.Join(os.MkdirAll(o.dir, 0o700), c.relay.listen()); err != nil {
		return c, err
	}
	if o.release != "" {
		c.grove = o.release
		if err := c.recover(ctx); err != nil {
			return c, err
		}
		for _, m := range c.members {
			m.kill()
		}
		c.grove = o.grove
	}
	return c, c.recover(ctx)
}

// recover starts the servers that do not run, and waits until every member answers a linearizable read.
func (c *cluster) recover(ctx context.Context) error {
	for _, m := range c.members {
		if m.process == nil {
			if err := c.start(m); err != nil {
				return err
			}
		}
	}
	for _, m := range c.members {
		healthy := func() bool { return get("http://"+m.etcd+"/health", new(any)) }
		if err := until(ctx, m.name+" serves etcd's clients", healthy); err != nil {
			return err
		}
	}
	return nil
}

// start starts a server, which takes many snapshots. Its output goes to a file beside its data.
func (c *cluster) start(m *member) error {
	log, err := os.OpenFile(m.dir+".log", os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own
	var list []string
	for _, other := range c.members {
		list = append(list, other.name+"="+c.relay.address(other))
	}
	cmd := exec.Command(c.grove, "serve", "--node.id="+m.name, "--data.dir="+m.dir, "--cluster.members="+strings.Join(list, ","),
		"--listen.peer="+m.peer, "--listen.zookeeper="+m.zookeeper, "--listen.admin="+m.admin, "--listen.http=off",
		"--nats.enabled=false", "--etcd.listen="+m.etcd, "--etcd.progress=100ms", "--snapshot.entries=200", "--snapshot.interval=1s",
		"--auth.super="+superDigest, "--log.level=debug") // only then does it log that it has installed a snapshot
	if c.feed != "" {
		cmd.Args = append(cmd.Args, "--feed.max_bytes="+c.feed)
	}
	cmd.Dir = filepath.Dir(m.dir) // which has no koanf.yaml
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	m.process = cmd
	return nil
}

// kill ends the server as a crash does.
func (m *member) kill() {
	if m.process != nil {
		_ = m.process.Process.Kill() // fails only if it has ended
		_ = m.process.Wait()         // says that it was killed
		m.process = nil
	}
}

// leader waits until a member leads, and returns it.
func (c *cluster) leader(ctx context.Context) (*member, error) {
	index := -1
	err := until(ctx, "a member leads", func() bool {
		index = slices.IndexFunc(c.members, func(m *member) bool {
			var status struct{ Role string }
			return get("http://"+m.admin+"/status", &status) && status.Role == "leader"
		})
		return index >= 0
	})
	if err != nil {
		return nil, err
	}
	return c.members[index], nil
}

// close ends the servers and the relay.
func (c *cluster) close() {
	for _, m := range c.members {
		m.kill()
	}
	c.relay.close()
}

var web = &http.Client{Timeout: 10 * time.Second, Transport: new(http.Transport)} // without a proxy

// get reports whether a URL answers with success and JSON.
func get(url string, into any) bool {
	response, err := web.Get(url)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return json.NewDecoder(response.Body).Decode(into) == nil && response.StatusCode == http.StatusOK
}
