// Program edge reads the configuration at a site whose connection breaks for longer than a session lives. The site goes
// on reading what it knows, and catches up afterwards.
package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/examples/scenarios/crew"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror"
)

const (
	nodes  = 100
	outage = 6 * time.Second // a session lives for 4 s
)

func main() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	c, path := crew.Begin(ctx, "edge")
	defer c.Close()
	write := func(text string) {
		for i := range nodes {
			node := fmt.Sprintf("%s/%d", path, i)
			_, err := c.Set(ctx, node, []byte(text), sdk.AnyVersion)
			if errors.Is(err, sdk.CodeNoNode) {
				_, err = c.Create(ctx, node, []byte(text), sdk.ModePersistent, nil)
			}
			crew.Check(err)
		}
	}
	write("old")

	line, site := &line{}, &site{}
	config := crew.Config()
	config.Dial = line.dial
	go mirror.Keep(ctx, mirror.Client(config), path, site.update) // ends with the program
	crew.Until("the site knows everything", func() bool { return site.count("old") == nodes })

	line.cut()
	write("new")
	reads := 0
	for end := time.Now().Add(outage); time.Now().Before(end); reads++ {
		if site.count("old") != nodes {
			crew.Prove("nodes that the site can read without a connection", site.count("old"), nodes)
		}
		time.Sleep(time.Millisecond)
	}
	crew.Prove("nodes that the site can read without a connection", site.count("old"), nodes)
	fmt.Printf("edge: it has read them %d times in %v\n", reads, outage)
	line.mend()
	crew.Until("the site has caught up", func() bool { return site.count("new") == nodes })
	crew.Prove("changes that it has caught up with", site.count("new"), nodes)
	crew.Prove("sessions that it has used", int(site.sessions.Load()), 2)
}

// site has a copy of the configuration, also between two sessions.
type site struct {
	nodes    atomic.Value // a map from paths to data
	sessions atomic.Int32
}

func (s *site) update(u mirror.Update) error {
	if u.Fresh {
		s.sessions.Add(1)
	}
	s.nodes.Store(maps.Clone(u.Nodes))
	return nil
}

// count is the number of nodes with this text.
func (s *site) count(text string) (count int) {
	nodes, _ := s.nodes.Load().(map[string][]byte)
	for _, data := range nodes {
		if string(data) == text {
			count++
		}
	}
	return count
}

// line is the connection of the site, which can break.
type line struct {
	mu    sync.Mutex // guards what follows
	down  bool
	conns []net.Conn
}

func (l *line) dial(ctx context.Context, network, address string) (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down {
		return nil, errors.New("the line is down")
	}
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err == nil {
		l.conns = append(l.conns, conn)
	}
	return conn, err
}

func (l *line) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = true
	for _, conn := range l.conns {
		_ = conn.Close()
	}
	l.conns = nil
}

func (l *line) mend() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.down = false
}
