package nats

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	adapter "github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/core/feed"
	"github.com/grove-coordination/grove/core/replica/disk/disktest"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

// member is a Grove server of one member.
type member struct {
	t *testing.T
	*core.Node
}

func openMember(t *testing.T, changeLog feed.Limits) member {
	t.Helper()
	node, err := core.Open(core.Config{ID: "n1", Dir: t.TempDir(), PeerListener: simtest.Listen(t), Feed: changeLog, Disk: disktest.New(), SegmentSize: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Close() })
	for serving := false; !serving; {
		status, err := node.Status(t.Context())
		serving = err == nil && status.Serving && node.Level() == core.FeatureLevel
		sleep.For(t.Context(), time.Millisecond)
	}
	return member{t, node}
}

// put writes a node, and returns the zxid.
func (m member) put(path, data string) int64 {
	m.t.Helper()
	caller := sdk.NewReopeningCaller(m.Node, sdk.Login{})
	defer caller.Close()
	session, err := caller.Current(m.t.Context())
	if err != nil {
		m.t.Fatal(err)
	}
	result, err := session.Do(m.t.Context(), sdk.Op{Kind: sdk.OpPut, Path: path, Data: []byte(data), ACL: sdk.OpenACL(), Version: sdk.AnyVersion})
	if err != nil {
		m.t.Fatal(err)
	}
	return result.Stat.Mzxid
}

// publish runs a publisher without JetStream, until stop is called or the test ends.
func (m member) publish(url string) (stop func()) {
	m.t.Helper()
	publisher := adapter.New()
	publisher.Embed(slog.New(slog.DiscardHandler))
	if err := publisher.Configure(fmt.Appendf(nil, `{"url":%q,"jetstream":false,"elect":false}`, url)); err != nil {
		m.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { _ = publisher.Serve(ctx, m.Node) }) // the command reports a failure
	stop = func() {
		cancel()
		serving.Wait()
	}
	m.t.Cleanup(stop)
	return stop
}

func TestNatsTailReadsTheChangeLogWithoutJetStream(t *testing.T) {
	url, _ := natsServer(t)
	m := openMember(t, feed.Limits{})
	m.put("/a.b", "é\n")
	m.put("/a.bc", "")
	from := m.put("/a.b/x", "")
	m.put("/z", "")
	m.publish(url)
	for want, args := range map[string][]string{
		`grove.created.a%2Eb zxid=0x\w+ path=/a.b "é\\n"\ngrove.created.a%2Eb.x .*`:   {"--from", "all", "-n", "2", "/a.b"},
		`grove.created.a%2Eb.x .*\ngrove.created.z .*`:                                {"--from", fmt.Sprint(from), "-n", "2"},
		`\{"subject":"grove.created.z","headers":\{.*"Grove-Path":"/z".*,"body":""\}`: {"--from", "0x0", "-n", "1", "--json", "grove.*.z"},
	} {
		got, err := natsTail(t.Context(), io.Discard, append(args, "--url", url)...)
		if err != nil || !regexp.MustCompile(`\A`+want+`\n\z`).MatchString(got) {
			t.Errorf("%q: %q %v, want %s", args, got, err, want)
		}
	}
	if _, err := natsTail(t.Context(), io.Discard, "--url", url, "--from", "all", "paris.>"); !strings.Contains(fmt.Sprint(err), "only the subjects grove.>") {
		t.Errorf("with the subjects of another cluster: %v", err)
	}
}

func TestNatsTailSaysWhenChangesAreMissing(t *testing.T) {
	url, _ := natsServer(t)
	m := openMember(t, feed.Limits{Bytes: 20_000})
	for range 10 {
		m.put("/large", strings.Repeat("x", 5000))
	}
	last := m.put("/last", "")
	m.publish(url)
	for from, want := range map[string]bool{"all": true, fmt.Sprint(last): false} {
		var stderr strings.Builder
		out, err := natsTail(t.Context(), &stderr, "--url", url, "--from", from, "-n", "1", "/last")
		if got := strings.Contains(stderr.String(), "gap: the changes after zxid 0x0 through"); err != nil || got != want || out == "" {
			t.Errorf("--from %s: %q, %q, %v", from, out, stderr.String(), err)
		}
	}
}

// The command stands still in its output while the publisher is away, so it has no request that could be lost.
func TestNatsTailWaitsForItsPublisher(t *testing.T) {
	url, _ := natsServer(t)
	m := openMember(t, feed.Limits{})
	m.put("/a", "")
	tail := startTail(t, url, "grove.>", true)
	tail.expect("reading", "cannot read the change log, trying again: nothing answers")
	stop := m.publish(url)
	tail.expect("grove.created.a ")
	stop()
	m.put("/b", "")
	m.publish(url)
	tail.expect("grove.created.b ")
}

func TestNatsTailGivesUpWithoutAPublisher(t *testing.T) {
	_, conn := natsServer(t)
	command := &tail{conn: &cli.Connection{Timeout: time.Minute}, service: "other"}
	_, err := command.follow(t.Context(), conn, "0", time.Now().Add(-time.Second))
	if err == nil || !strings.HasPrefix(err.Error(), "nothing answers on other.follow") {
		t.Errorf("the error is %v", err)
	}
}
