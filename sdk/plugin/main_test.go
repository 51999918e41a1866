//go:build unix

package plugin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	goplugin "github.com/hashicorp/go-plugin"
	"google.golang.org/grpc"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// TestMain makes this binary a plugin, or a host of one, when it is started with these words.
func TestMain(m *testing.M) {
	if err := flag.Set("test.parallel", "16"); err != nil { // the parallel tests wait for timeouts; -parallel overrides this
		panic(err)
	}
	if len(os.Args) < 2 {
		os.Exit(m.Run())
	}
	switch os.Args[1] {
	case "plugin":
		Serve(&testFrontend{})
	case "suite":
		Serve(&suiteFrontend{run: m.Run})
	case "benched":
		Serve(newBenched(os.Args[2], os.Args[3]))
	case "hostile":
		serveHostile(os.Args[2])
	case "garbage":
		fmt.Println("hello, I am no plugin")
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(0)
	case "host of script":
		fmt.Println(New(Command{Path: "bash", Args: os.Args[2:], Settings: []byte("{}")}).Serve(context.Background(), &fakeCore{}))
		os.Exit(1)
	case "host":
		hostOf(os.Args[2])
	}
	os.Exit(m.Run())
}

// testFrontend does what its settings say.
type testFrontend struct {
	settings
	mu    sync.Mutex // guards where
	where string
}

type settings struct {
	Report string `json:"report"` // address to connect to for as long as the process lives
	Fail   string `json:"fail"`   // what Serve returns at once
	Print  bool   `json:"print"`
	Echo   int    `json:"echo"` // operations to send through a session
	Bad    bool   `json:"bad"`
	Panic  string `json:"panic"` // the method that panics
}

func (f *testFrontend) Name() string { return "test" }

func (f *testFrontend) Configure(raw []byte) error {
	if err := json.Unmarshal(raw, &f.settings); err != nil {
		return err
	}
	if f.Panic == "Configure" {
		panic("no port")
	}
	if f.Bad {
		return errors.New("bad: must not be set")
	}
	return nil
}

func (f *testFrontend) Ready() (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.where == "" {
		return "", errors.New("not yet")
	}
	return f.where, nil
}

func (f *testFrontend) Serve(ctx context.Context, host sdk.Host) error {
	if f.Panic == "Serve" {
		go panic("no port")
	}
	if f.Panic == "exit" {
		fmt.Print("last words")
		os.Exit(3)
	}
	if f.Fail != "" {
		return errors.New(f.Fail)
	}
	if f.Print {
		fmt.Println("on stdout\nmore")
		fmt.Fprintln(os.Stderr, "on stderr")
		slog.Warn("in the log", "answer", 42)
	}
	if f.Report != "" {
		conn, err := net.Dial("tcp", f.Report)
		if err != nil {
			return err
		}
		// The process says its id and environment, and its end closes the connection.
		fmt.Fprintln(conn, os.Getpid(), len(os.Environ()), os.Getenv("GROVE_SECRET"))
	}
	if err := f.echo(ctx, host); err != nil {
		return err
	}
	f.mu.Lock()
	f.where = "test://" + strconv.Itoa(f.Echo)
	f.mu.Unlock()
	<-ctx.Done()
	return nil
}

func (f *testFrontend) echo(ctx context.Context, host sdk.Host) error {
	session, err := host.Open(ctx, sdk.Login{Timeout: time.Second})
	if err != nil {
		return err
	}
	for i := range f.Echo {
		if err := session.Submit(ctx, uint64(i), &sdk.Op{Kind: sdk.OpSetData, Path: "/a", Data: []byte{}}); err != nil {
			return err
		}
	}
	dst := make([]sdk.Message, 10)
	for n := 0; n < f.Echo; {
		k, err := session.Next(ctx, dst)
		if err != nil {
			return err
		}
		for _, m := range dst[:k] {
			if m.Cookie != uint64(n) || m.Result.Data == nil {
				return fmt.Errorf("reply %d: %+v", n, m)
			}
			n++
		}
	}
	return nil
}

// syncBuffer is a log that a test may read while it is written.
type syncBuffer struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// hostOf is a host process that serves a plugin until it is killed.
func hostOf(report string) {
	path, _ := os.Executable()
	raw, _ := json.Marshal(settings{Report: report})
	c := New(Command{Name: "orphan", Path: path, Args: []string{"plugin"}, Settings: raw, Log: quiet})
	fmt.Println(c.Serve(context.Background(), &fakeCore{}))
	os.Exit(1)
}

// hostile is a plugin that shakes hands like any other and then does harm on the stream.
type hostile struct {
	*server
	harm string
}

func serveHostile(harm string) {
	harm, onSocket := strings.CutSuffix(harm, " on the socket")
	h := &hostile{server: newServer(&testFrontend{}), harm: harm}
	if onSocket {
		h.socket = inheritedSocket(os.Getenv(socketVariable))
	}
	goplugin.Serve(&goplugin.ServeConfig{
		HandshakeConfig: handshake, VersionedPlugins: versions(&definition{server: h}), GRPCServer: newGRPCServer,
	})
	os.Exit(0)
}

type hostileStream = packets

func (h *hostile) Attach(attached grpc.BidiStreamingServer[pluginpb.Packet, pluginpb.Packet]) error {
	stream := takeSocket(attached, h.socket)
	switch h.harm {
	case "garbage":
		return garbage(stream)
	case "endless frame":
		return endless(stream)
	case "feeds":
		return flood(stream, func(i uint64) *pluginpb.Frame {
			return &pluginpb.Frame{Id: i, Body: &pluginpb.Frame_Follow{Follow: &pluginpb.Follow{Window: 1 << 31}}}
		})
	case "operations":
		return operations(stream)
	case "deaf": // it asks for everything and reads nothing, until it is killed
		_ = stream.Send(&pluginpb.Packet{Frames: [][]byte{encoded(&pluginpb.Frame{Id: 1, Body: &pluginpb.Frame_Follow{Follow: &pluginpb.Follow{Window: 1 << 31}}})}})
		tellHostile(stream)
		select {}
	case "stopped":
		tellHostile(stream)
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
		select {}
	}
	return nil
}

// tellHostile says that the harm is about to be done.
func tellHostile(stream hostileStream) {
	ready := &pluginpb.Frame{Body: &pluginpb.Frame_Ready{Ready: &pluginpb.Ready{Where: "here"}}}
	_ = stream.Send(&pluginpb.Packet{Frames: [][]byte{encoded(ready)}})
}

func garbage(stream hostileStream) error {
	random := rand.New(rand.NewPCG(1, 2))
	for {
		noise := make([]byte, random.IntN(2000))
		for i := range noise {
			noise[i] = byte(random.Uint32())
		}
		if err := stream.Send(&pluginpb.Packet{Frames: [][]byte{noise}}); err != nil {
			return err
		}
	}
}

// endless sends a frame that never comes to its end.
func endless(stream hostileStream) error {
	part := make([]byte, packetSize)
	for {
		if err := stream.Send(&pluginpb.Packet{Frames: [][]byte{part}, More: true}); err != nil {
			return err
		}
	}
}

func flood(stream hostileStream, frame func(i uint64) *pluginpb.Frame) error {
	for i := uint64(1); ; i++ {
		if err := stream.Send(&pluginpb.Packet{Frames: [][]byte{encoded(frame(i))}}); err != nil {
			return err
		}
	}
}

// operations opens one session and writes to it without a look at its window.
func operations(stream hostileStream) error {
	write := op(&sdk.Op{Kind: sdk.OpSetData, Path: "/", Version: sdk.AnyVersion, Data: make([]byte, 1000)})
	return flood(stream, func(i uint64) *pluginpb.Frame {
		if i == 1 {
			return &pluginpb.Frame{Id: 1, Body: &pluginpb.Frame_Open{Open: login(sdk.Login{Timeout: 1e10})}}
		}
		return &pluginpb.Frame{Id: 1, Body: &pluginpb.Frame_Submit{Submit: &pluginpb.Submit{Cookie: i, Op: write}}}
	})
}

func encoded(frame *pluginpb.Frame) []byte {
	raw, err := encode(frame)
	if err != nil {
		panic(err)
	}
	return raw
}

// benched is a frontend that measures what it costs to be one, says the time where others say their address, and waits.
type benched struct {
	what  string
	times int
	took  atomic.Int64
}

func newBenched(what, times string) *benched {
	n, err := strconv.Atoi(times)
	if err != nil {
		panic(err)
	}
	return &benched{what: what, times: n}
}

func (b *benched) Name() string { return "benched" }

func (b *benched) Ready() (string, error) {
	if b.took.Load() == 0 {
		return "", errors.New("measuring")
	}
	return fmt.Sprint(b.took.Load()), nil
}

func (b *benched) Serve(ctx context.Context, host sdk.Host) error {
	session, err := host.Open(ctx, sdk.Login{Timeout: 30 * time.Second})
	if err != nil {
		return err
	}
	status, err := host.Status(ctx)
	if err != nil {
		return err
	}
	feed, err := host.Follow(ctx, sdk.Following{From: status.Zxid})
	if err != nil {
		return err
	}
	measure := map[string]func(context.Context, sdk.Session, sdk.Feed) error{
		"ping": b.oneByOne, "follow": b.follow,
		"pings": b.pipelined(sdk.Op{Kind: sdk.OpPing}),
		"gets":  b.pipelined(sdk.Op{Kind: sdk.OpGetData, Path: "/"}),
		"sets":  b.pipelined(sdk.Op{Kind: sdk.OpSetData, Path: "/", Version: sdk.AnyVersion, Data: make([]byte, 200)}),
	}[b.what]
	began := time.Now()
	if err := measure(ctx, session, feed); err != nil {
		return err
	}
	b.took.Store(int64(time.Since(began)))
	<-ctx.Done()
	return nil
}

func (b *benched) oneByOne(ctx context.Context, session sdk.Session, _ sdk.Feed) error {
	got := make([]sdk.Message, 1)
	for i := range b.times {
		if err := session.Submit(ctx, uint64(i), &sdk.Op{Kind: sdk.OpPing}); err != nil {
			return err
		}
		if _, err := session.Next(ctx, got); err != nil {
			return err
		}
	}
	return nil
}

// pipelined submits from one goroutine and receives in another.
func (b *benched) pipelined(op sdk.Op) func(context.Context, sdk.Session, sdk.Feed) error {
	return func(ctx context.Context, session sdk.Session, _ sdk.Feed) error {
		sent := make(chan error, 1)
		go func() {
			var err error
			for i := 0; i < b.times && err == nil; i++ {
				err = session.Submit(ctx, uint64(i), &op)
			}
			sent <- err
		}()
		got := make([]sdk.Message, 64)
		for answered := 0; answered < b.times; {
			n, err := session.Next(ctx, got)
			if err != nil {
				return err
			}
			answered += n
		}
		return <-sent
	}
}

// follow writes, and waits until the feed tells of it.
func (b *benched) follow(ctx context.Context, session sdk.Session, feed sdk.Feed) error {
	got := make([]sdk.Transaction, 1)
	for i := range b.times {
		if err := session.Submit(ctx, uint64(i), &sdk.Op{Kind: sdk.OpSetData, Path: "/", Version: sdk.AnyVersion}); err != nil {
			return err
		}
		if _, err := feed.Next(ctx, got); err != nil {
			return err
		}
		if _, err := session.Next(ctx, make([]sdk.Message, 1)); err != nil {
			return err
		}
	}
	return nil
}
