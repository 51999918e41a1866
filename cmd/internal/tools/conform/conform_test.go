//go:build unix

package conform

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// TestMain makes this binary a program to be checked when it is started with that word: one that behaves, but for the
// fault that comes next.
func TestMain(m *testing.M) {
	if len(os.Args) > 2 && os.Args[1] == "program" {
		program(os.Args[2])
	}
	patience, healthTimeout = time.Minute, time.Minute
	replica.SlowDown(6)
	if err := flag.Set("test.parallel", "32"); err != nil { // the tests mostly wait; -parallel overrides this
		panic(err)
	}
	os.Exit(m.Run())
}

// The stacks of many goroutines do not displace the cause, and a crash fails a check that allows the program to end.
func TestLongPanicKeepsItsCause(t *testing.T) {
	tried := newTrial(Subject{}, nil)
	got := judge(t.Context(), tried, "resume", func(context.Context, *trial) error {
		log := slog.New(tried.said)
		log.Warn("fatal error: concurrent map writes", "stream", "stderr")
		for range 10 * shownLines {
			log.Warn("goroutine 7 [select]:", "stream", "stderr")
		}
		return nil
	})
	if got.Outcome != Failed || len(got.Output) > shownLines || got.Output[0] != "fatal error: concurrent map writes" {
		t.Errorf("%+v", got)
	}
}

func TestMissingProgramIsSaid(t *testing.T) {
	var failed []string
	good, err := Run(t.Context(), Subject{Path: "/does/not/exist"}, func(r Result) {
		if r.Outcome == Failed {
			failed = append(failed, r.Check)
		}
		if r.Check == "drain" && (r.Outcome != None || r.Reason != "not checked, because handshake has failed") {
			t.Errorf("%+v", r)
		}
	})
	if good || err != nil || !slices.Equal(failed, []string{"by hand", "handshake"}) {
		t.Errorf("good %v, %v, failed %v", good, err, failed)
	}
}

// seeds has the node that the program reads.
var seeds = []Seed{{"/app/color", []byte("green")}}

// program is a frontend that gives each connection a session, and a number for each byte; beside that it follows all
// changes.
func program(fault string) {
	switch fault {
	case "client":
		client()
	case "mirror", "subtree", "ends", "floor":
		plugin.Serve(mirror(fault))
	case "exits early":
		fmt.Fprintln(os.Stderr, "cannot open users.db")
		os.Exit(7)
	case "none": // a good program may print before the handshake
		fmt.Println("welcome")
	case "waits by hand":
		if os.Getenv("GROVE_PLUGIN") == "" {
			select {}
		}
	}
	plugin.Serve(&faulty{fault: fault})
}

type faulty struct {
	fault string
	Lock  string `json:"lock"`

	follows atomic.Bool // the first feed has been opened

	lastLogin atomic.Pointer[[]sdk.Identity]
	over      atomic.Bool // the first feed is
	mu        sync.Mutex  // guards where
	where     string
}

func (f *faulty) Name() string { return "faulty" }

func (f *faulty) Warning() string {
	return map[string]string{"warns": "a callback has failed"}[f.fault]
}

func (f *faulty) Configure(raw []byte) error {
	decoder := json.NewDecoder(strings.NewReader(string(raw)))
	if f.fault != "takes anything" {
		decoder.DisallowUnknownFields()
	}
	return decoder.Decode(f)
}

func (f *faulty) Ready() (string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.where == "" || !f.follows.Load() || f.fault == "never ready" {
		return "", errors.New("not yet")
	}
	return "tcp://" + f.where, nil
}

func (f *faulty) Serve(ctx context.Context, host sdk.Host) error {
	if f.fault == "fails" {
		return errors.New("cannot listen")
	}
	if f.fault == "leaves a lock" {
		if _, err := os.Stat(f.Lock); err == nil {
			return errors.New("is running already")
		}
		if err := os.WriteFile(f.Lock, nil, 0o600); err != nil {
			return err
		}
		defer os.Remove(f.Lock)
	}
	if f.fault == "none" {
		fmt.Println("hello")
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	f.mu.Lock()
	f.where = listener.Addr().String()
	f.mu.Unlock()
	context.AfterFunc(ctx, func() { listener.Close() })
	ctx, cancel := context.WithCancelCause(ctx)
	if f.fault == "dies when stopped" {
		dieWhenStopped()
	}
	var all sync.WaitGroup
	all.Go(func() { cancel(f.follow(ctx, host)) })
	for {
		conn, err := listener.Accept()
		if err != nil {
			break
		}
		all.Go(func() { f.talk(ctx, conn, host) })
	}
	if f.fault == "does not end" {
		select {}
	}
	all.Wait()
	if err := context.Cause(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// dieWhenStopped makes the process exit when it continues after a pause.
func dieWhenStopped() {
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	go func() {
		<-continued
		os.Exit(3)
	}()
}

func (f *faulty) follow(ctx context.Context, host sdk.Host) error {
	from := int64(0)
	for {
		feed, err := host.Follow(ctx, sdk.Following{From: from})
		if err == nil {
			f.follows.Store(true)
			from, err = f.read(ctx, feed, from)
			_ = feed.Close()
			f.over.Store(true)
		}
		compacted, late := errors.AsType[*sdk.CompactedError](err)
		switch {
		case ctx.Err() != nil:
			return nil
		case late && f.fault == "stands still", !late && f.fault == "stops following":
			<-ctx.Done()
			return nil
		case late && f.fault == "spins" && spun < 3*mostFollows:
			spun++
		case late:
			from = compacted.Floor
		case f.fault == "leaves out":
			from += 1000
		}
	}
}

var inPool atomic.Int32 // the sessions that the program with a pool has opened

var spun int // how often the faulty program has asked in vain

func (f *faulty) read(ctx context.Context, feed sdk.Feed, from int64) (int64, error) {
	got := make([]sdk.Transaction, 16)
	for {
		n, err := feed.Next(ctx, got)
		if f.fault == "dies when stopped" {
			<-ctx.Done() // so that it does not catch up before it handles the signal
		}
		if n > 0 {
			from = got[n-1].Zxid
		}
		if err != nil {
			if f.fault == "spins" && errors.Is(err, sdk.ErrCompacted) {
				return from - 1, err
			}
			return from, err
		}
	}
}

// talk answers each byte with how many there were.
func (f *faulty) talk(ctx context.Context, conn net.Conn, host sdk.Host) {
	defer conn.Close()
	if f.fault == "gives up" && f.over.Load() {
		return
	}
	keepOpen := context.AfterFunc(ctx, func() { conn.Close() })
	defer keepOpen()
	var user, password string
	var who []sdk.Identity
	address, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	if f.fault == "omits the address" {
		address = ""
	}
	if _, _ = fmt.Fscanln(conn, &user, &password); user != "" && f.fault != "answers strangers" {
		who, _ = sdk.LogIn(ctx, host, sdk.Credentials{User: user, Secret: password, Address: address})
	}
	switch f.fault {
	case "none": // it finishes with a client that has begun
		keepOpen()
		ctx = context.WithoutCancel(ctx)
	case "shares a login":
		if who != nil {
			f.lastLogin.Store(&who)
		} else if last := f.lastLogin.Load(); last != nil {
			who = *last
		}
	case "panics later":
		panic("index out of order")
	case "exits later":
		fmt.Fprint(os.Stderr, "users.db is damaged")
		os.Exit(9)
	}
	session, err := host.Open(ctx, sdk.Login{Timeout: time.Minute, Identities: who, Address: address})
	if err != nil {
		return
	}
	if f.fault != "keeps sessions" && (f.fault != "keeps a pool" || inPool.Add(1) > waveClients) {
		defer session.Close()
	}
	if f.fault == "creates open nodes" || f.fault == "none" {
		creator := sdk.NewReopeningCaller(host, sdk.Login{Identities: who, Address: address})
		create := sdk.Op{Kind: sdk.OpCreate, Path: "/inherited"}
		_, _ = sdk.DoInheriting(ctx, creator, create) // the nodes exist after the first client
		create.Path = "/visited"
		if f.fault == "creates open nodes" {
			create.ACL = sdk.OpenACL()
		}
		_, _ = sdk.DoInheriting(ctx, creator, create)
		creator.Close()
	}
	careless := f.fault == "answers strangers" || f.fault == "serves its copy" || f.fault == "finds nothing"
	path := "/app/color"
	if f.fault == "finds nothing" {
		path = "/color"
	}
	got := make([]sdk.Message, 4)
	for i := uint64(1); ; i++ {
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			return
		}
		if err := session.Submit(ctx, i, &sdk.Op{Kind: sdk.OpGetData, Path: path}); err != nil {
			return
		}
		if f.fault == "answers out of turn" {
			short, cancel := context.WithTimeout(ctx, time.Millisecond)
			_, _ = session.Next(short, got)
			cancel()
			if i%5 == 0 {
				i++
			}
		} else if _, err := session.Next(ctx, got); err != nil || got[0].Code != sdk.OK && !careless {
			return
		}
		fmt.Fprintln(conn, i)
	}
}

// client asks ten times.
func client() {
	conn, err := net.Dial("tcp", os.Getenv("GROVE_ADDRESS"))
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Fprintln(conn, os.Getenv("GROVE_USER"), os.Getenv("GROVE_PASSWORD"))
	for want := 1; want <= 10; want++ {
		got := 0
		if _, err = fmt.Fprint(conn, "x"); err == nil {
			_, err = fmt.Fscanln(conn, &got)
		}
		if err != nil || got != want {
			fmt.Println("answer", got, "to question", want, "with error", err)
			os.Exit(1)
		}
	}
	os.Exit(0)
}
