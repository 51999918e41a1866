package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
)

// teams is how many accounts share a real installation. Client i belongs to team i % teams.
const teams = 20

// team is an account and its subtree.
type team int

func teamOf(client int) team { return team(client % teams) }

func (t team) name() string      { return fmt.Sprint("team-", int(t)) }
func (t team) root() string      { return "/" + t.name() }
func (t team) key(i int) string  { return fmt.Sprintf("%s/key-%07d", t.root(), i) }
func (t team) randomKey() string { return t.key(rand.IntN(keys / teams)) }

// securedProtocol generates the loads of a real installation, as the teams.
type securedProtocol interface {
	driver
	// term returns the number that each election raises.
	term(ctx context.Context, s *server) (int, error)
	// join opens the session of a client that owns one ephemeral node, and makes each of its connections with dial.
	join(ctx context.Context, client int, dial func(context.Context) (net.Conn, error)) (resident, error)
}

// dialAs connects from the client's own address, so the limits for one address can keep their defaults.
func dialAs(ctx context.Context, client int, server string) (net.Conn, error) {
	from := &net.TCPAddr{IP: net.IPv4(127, 1, byte(client/250), byte(1+client%250))}
	return (&net.Dialer{Timeout: patience, LocalAddr: from}).DialContext(ctx, "tcp", server)
}

// mergeTree is the path of a replicated table of ClickHouse, which has one writer here. An insert is a multi that checks the
// table's version, adds a part and a log entry, drops the oldest of each, and moves the log pointer. Then the writer lists the
// log, and reads its newest entry. So the table keeps its size.
type mergeTree string

const (
	tableParts = 50 // and as many log entries; etcd allows 128 operations in the transaction that creates them
	mixSteps   = 3  // the multi, the list and the read
)

func newMergeTree(t team) mergeTree {
	return mergeTree(fmt.Sprintf("%s/table-%016x", t.root(), rand.Uint64()))
}

func (m mergeTree) log() string        { return string(m) + "/log" }
func (m mergeTree) parts() string      { return string(m) + "/parts" }
func (m mergeTree) pointer() string    { return string(m) + "/log_pointer" }
func (m mergeTree) entry(n int) string { return fmt.Sprintf("%s/log-%010d", m.log(), n) }
func (m mergeTree) part(n int) string  { return fmt.Sprintf("%s/all_%d_%[2]d_0", m.parts(), n) }

// nodes returns the paths of a new table, parents first.
func (m mergeTree) nodes() []string {
	paths := []string{string(m), m.log(), m.parts(), m.pointer()}
	for n := range tableParts {
		paths = append(paths, m.entry(n), m.part(n))
	}
	return paths
}

// gauge returns a metric without labels from a server's page for Prometheus.
func gauge(ctx context.Context, secure *tls.Config, address, name string) (int, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	web := http.Client{Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}, Timeout: patience}
	response, err := web.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err
	}
	return numberAfter(string(page), name+" ")
}

// numberAfter returns the rest of the line that has a prefix, as a decimal or hexadecimal number.
func numberAfter(text, prefix string) (int, error) {
	for line := range strings.Lines(text) {
		if rest, ok := strings.CutPrefix(line, prefix); ok {
			n, err := strconv.ParseInt(strings.TrimSpace(rest), 0, 64)
			return int(n), err
		}
	}
	return 0, fmt.Errorf("no line begins with %q in %.100q", prefix, text)
}
