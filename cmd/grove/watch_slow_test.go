//go:build slow

package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
	"github.com/grove-coordination/grove/sdk/client"
)

const (
	fanOutWatchers = 100
	fanOutFiles    = 1000
	fanOutFileSize = 1 << 10
	// fanOutMaxBytes limits the traffic of a watcher for one change. The names of the other files alone would exceed it.
	fanOutMaxBytes = 4 * fanOutFileSize
)

// BenchmarkWatchInto changes one of 1,000 files, which 100 processes of 'grove watch --into' copy from three members. It
// reports the time until the last process has written the file, and the traffic of a process in both directions. For
// "reconnect", the file changes while all connections are cut. "after" is the next change, which would show late transfers.
//
// With --report, "confirmed" is the whole run of 'grove import --wait-for' for a directory with those files.
func BenchmarkWatchInto(b *testing.B) {
	b.Run("plain", func(b *testing.B) { benchmarkFanOut(b, false) })
	b.Run("report", func(b *testing.B) { benchmarkFanOut(b, true) })
}

func benchmarkFanOut(b *testing.B, report bool) {
	must := func(_ any, err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	e := (&ensemble{t: b, steady: true}).open(func(string) []string {
		return []string{"--zookeeper.max_per_address=0"} // all watchers have the same address
	})
	c, err := client.Dial(b.Context(), client.Config{Servers: []string{e.leader().zookeeper}})
	must(c, err)
	defer c.Close()
	content := func(version int) []byte { return fmt.Appendf(nil, "%*d", fanOutFileSize, version) }
	checkout := b.TempDir()
	for i := range fanOutFiles {
		must(nil, os.WriteFile(filepath.Join(checkout, fmt.Sprint("file-", i)), content(0), 0o644))
		must(c.CreateParents(b.Context(), fmt.Sprint("/config/file-", i), content(0), 0, nil))
	}
	proxy := new(meteredProxy)
	proxy.open, proxy.cut = context.WithCancel(b.Context())
	outputs := make(map[string]*watcherOutput) // by directory
	for i := range fanOutWatchers {
		dir, output := b.TempDir(), &watcherOutput{grown: make(chan struct{}, 1)}
		cmd := exec.Command("grove", "watch", "/config", "--into", dir, "--server", proxy.listen(b, e.servers[i%3].zookeeper))
		if report {
			cmd.Args = append(cmd.Args, "--report", "/hosts", "--report-name", fmt.Sprint("host-", i))
		}
		cmd.Stdout, cmd.Stderr, outputs[dir] = output, output, output
		process, err := testcluster.StartProcess(cmd)
		must(process, err)
		defer process.Kill()
		if (i+1)%10 == 0 { // ten watchers at a time make their first copies
			awaitWritten(b, outputs, 1)
		}
	}

	version, totals := 0, make(map[string]float64)
	measure := func(name string, around func(change func())) {
		version++
		began, before := time.Now(), proxy.bytes.Load()
		around(func() { must(c.Set(b.Context(), "/config/file-0", content(version), -1)) })
		awaitWritten(b, outputs, version+1)
		totals[name+"-ms"] += time.Since(began).Seconds() * 1000
		traffic := (proxy.bytes.Load() - before) / fanOutWatchers
		totals[name+"-B/watcher"] += float64(traffic)
		if traffic < fanOutFileSize || traffic > fanOutMaxBytes {
			b.Errorf("%s: %d bytes per watcher for a file of %d bytes", name, traffic, fanOutFileSize)
		}
		for dir := range outputs {
			if got, err := os.ReadFile(filepath.Join(dir, "file-0")); !bytes.Equal(got, content(version)) {
				b.Fatalf("%s: %s has version %q, want %d (%v)", name, dir, bytes.TrimSpace(got), version, err)
			}
		}
	}
	publish := func() (confirmed bool) {
		out, err := exec.Command("grove", "import", checkout, "/config", "--wait-for", "/hosts", "--server", e.servers[0].zookeeper).CombinedOutput()
		if err != nil {
			b.Fatalf("%v: %s", err, out)
		}
		return bytes.Contains(out, fmt.Appendf(nil, "%d of %[1]d hosts have applied", fanOutWatchers))
	}
	if report && !publish() {
		b.Fatal("not all watchers have registered")
	}
	for b.Loop() {
		if report {
			measure("confirmed", func(func()) { // the import makes the change
				must(nil, os.WriteFile(filepath.Join(checkout, "file-0"), content(version), 0o644))
				if !publish() {
					b.Fatal("the import has not waited for all watchers")
				}
			})
			continue
		}
		measure("change", func(change func()) { change() })
		measure("reconnect", func(change func()) { proxy.whileCut(b.Context(), change) })
		measure("after", func(change func()) { change() })
	}
	b.ReportMetric(0, "ns/op")
	for unit, total := range totals {
		b.ReportMetric(total/float64(b.N), unit)
	}
}

// watcherOutput keeps what a watcher prints, and signals each write.
type watcherOutput struct {
	logBuffer
	grown chan struct{}
}

// Write implements io.Writer.
func (o *watcherOutput) Write(p []byte) (int, error) {
	n, err := o.logBuffer.Write(p)
	select {
	case o.grown <- struct{}{}:
	default:
	}
	return n, err
}

// awaitWritten waits until each watcher has reported a number of updates.
func awaitWritten(b *testing.B, outputs map[string]*watcherOutput, updates int) {
	ctx, cancel := context.WithTimeout(b.Context(), 2*time.Minute)
	defer cancel()
	for _, output := range outputs {
		for output.count(" written, ") < updates {
			select {
			case <-output.grown:
			case <-ctx.Done():
				output.mu.Lock()
				text := output.text.String()
				output.mu.Unlock()
				b.Fatalf("a watcher has not reported update %d:\n%s", updates, text)
			}
		}
	}
}

// meteredProxy forwards connections on loopback and counts their bytes. Its goroutines end with the benchmark.
type meteredProxy struct {
	bytes atomic.Int64

	mu     sync.Mutex      // guards open and cut, and holds back new connections
	open   context.Context // the current connections end with it
	cut    context.CancelFunc
	active sync.WaitGroup // the current connections
}

// Write implements io.Writer.
func (p *meteredProxy) Write(data []byte) (int, error) {
	p.bytes.Add(int64(len(data)))
	return len(data), nil
}

// listen returns an address that leads to a server.
func (p *meteredProxy) listen(b *testing.B, server string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { listener.Close() })
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			p.mu.Lock()
			open := p.open
			p.active.Go(func() { p.forward(open, near, server) })
			p.mu.Unlock()
		}
	}()
	return listener.Addr().String()
}

func (p *meteredProxy) forward(ctx context.Context, near net.Conn, server string) {
	defer near.Close()
	far, err := net.Dial("tcp", server)
	if err != nil {
		return
	}
	defer far.Close()
	ctx, end := context.WithCancel(ctx)
	defer end()
	for from, to := range map[net.Conn]net.Conn{near: far, far: near} {
		go func() {
			_, _ = io.Copy(to, io.TeeReader(from, p))
			end()
		}()
	}
	<-ctx.Done()
}

// whileCut closes all connections, and forwards no new connection until do has returned.
func (p *meteredProxy) whileCut(ctx context.Context, do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut()
	p.active.Wait()
	p.open, p.cut = context.WithCancel(ctx)
	do()
}
