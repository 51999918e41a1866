package store

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
)

const (
	total = 30 // messages in the stream
	taken = 20 // of them, the consumer has acknowledged
)

// folder has the files of a real standalone server: the stream S with three blocks, and its consumer mine.
type folder struct {
	t   *testing.T
	dir string
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// patient returns a context whose deadline replaces the short default of the NATS client.
func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

var streamConfig = jetstream.StreamConfig{Name: "S", Subjects: []string{"s.>"}, MaxBytes: 100_000} // blocks of 32,000 bytes

func body(n uint64) []byte { return bytes.Repeat(fmt.Appendf(nil, "value %03d ", n), 250) }

func newFolder(t *testing.T, key string) folder {
	f, ctx := folder{t, t.TempDir()}, patient(t)
	f.serve(key, func(js jetstream.JetStream) {
		_, err := js.CreateStream(ctx, streamConfig)
		check(t, err)
		for n := uint64(1); n <= total; n++ {
			_, err := js.PublishMsg(ctx, &nats.Msg{Subject: fmt.Sprint("s.path.", n), Data: body(n)}, jetstream.WithMsgID(fmt.Sprint(n)))
			check(t, err)
		}
		consumer, err := js.CreateConsumer(ctx, "S", jetstream.ConsumerConfig{Durable: "mine", FilterSubject: "s.path.>"})
		check(t, err)
		for range taken {
			msg, err := consumer.Next(jetstream.FetchContext(ctx))
			check(t, err)
			check(t, msg.DoubleAck(ctx))
		}
	})
	return f
}

func (f folder) root() string { return filepath.Join(f.dir, "jetstream") }

// file returns the path of a file of the stream.
func (f folder) file(name string) string { return filepath.Join(f.root(), "$G/streams/S", name) }

func (f folder) copy() folder {
	to := folder{f.t, f.t.TempDir()}
	check(f.t, os.CopyFS(to.dir, os.DirFS(f.dir)))
	return to
}

func (f folder) store(keys Keys) *Store {
	return New(Config{
		Roots: []string{f.root()}, Keys: keys, SignerKey: filepath.Join(f.dir, "seal"),
		Stream: "S", StreamConfig: []byte(`{"name":"S","subjects":["s.>"],"storage":"file"}`),
	})
}

// prepare returns how many files were damaged.
func (f folder) prepare(keys Keys) int64 {
	f.t.Helper()
	s := f.store(keys)
	check(f.t, s.Prepare(slog.New(slog.DiscardHandler)))
	if (s.Warning() != "") != (s.Damaged() > 0) {
		f.t.Errorf("%d files were damaged, and the warning is %q", s.Damaged(), s.Warning())
	}
	return s.Damaged()
}

func (f folder) serve(key string, use func(jetstream.JetStream)) {
	f.t.Helper()
	conn, stop, err := embedded.OpenStore(embedded.Config{Listen: "127.0.0.1:0", JetStream: true, StoreDir: f.dir, Key: key})
	check(f.t, err)
	defer stop()
	js, err := jetstream.New(conn)
	check(f.t, err)
	use(js)
}

// state is what a server finds in a folder.
type state struct {
	messages uint64
	place    int // the last message that was delivered to the consumer; -1 if the consumer is missing
}

var whole = state{total, taken}

// read starts a server, and checks that the stream has a prefix of the messages and accepts another one.
func (f folder) read(key string) (s state) {
	f.t.Helper()
	t, ctx := f.t, patient(f.t)
	f.copy().serve(key, func(js jetstream.JetStream) {
		stream, err := js.Stream(ctx, "S")
		check(t, err)
		s = state{stream.CachedInfo().State.LastSeq, -1}
		for n := uint64(1); n <= s.messages; n++ {
			msg, err := stream.GetMsg(ctx, n)
			check(t, err)
			if !bytes.Equal(msg.Data, body(n)) || msg.Header.Get(jetstream.MsgIDHeader) != fmt.Sprint(n) {
				t.Fatalf("message %d is wrong", n)
			}
		}
		for range total { // the consumer must not regain its former place when the stream grows
			_, err = js.Publish(ctx, "s.path.next", nil)
			check(t, err)
		}
		if consumer, err := stream.Consumer(ctx, "mine"); err == nil {
			msg, err := consumer.Next(jetstream.FetchContext(ctx))
			check(t, err)
			meta, err := msg.Metadata()
			check(t, err)
			s.place = int(meta.Sequence.Stream) - 1
		}
	})
	return s
}

// files returns the contents of all files by their paths.
func (f folder) files() map[string]string {
	files := map[string]string{}
	check(f.t, filepath.WalkDir(f.dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	}))
	return files
}

// flip changes a byte of a file. A negative place counts from the end.
func flip(t *testing.T, file string, at int, bits byte) {
	t.Helper()
	content, err := os.ReadFile(file)
	check(t, err)
	before, err := os.Stat(file)
	check(t, err)
	content[(at+len(content))%len(content)] ^= bits
	check(t, os.WriteFile(file, content, 0o600))
	check(t, os.Chtimes(file, time.Time{}, before.ModTime())) // a disk changes no time
}
