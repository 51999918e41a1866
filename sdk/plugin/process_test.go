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
	"net"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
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
