package restore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats-server/v2/server/archive"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const messages = 20_000

func streamConfig(replicas int) jetstream.StreamConfig {
	return jetstream.StreamConfig{Name: "S", Subjects: []string{"s.>"}, Replicas: replicas, Metadata: map[string]string{"own": "kept"}}
}

// archiveWith returns an archive that calls midway when half of it was read. An error of midway ends the archive.
func archiveWith(t *testing.T, midway func() error) io.Reader {
	var out bytes.Buffer
	compressed := s2.NewWriter(&out, s2.WriterBlockSize(4<<10), s2.WriterConcurrency(1))
	w := archive.NewWriter(compressed)
	write := func(name string, sequence uint64, body string) {
		check(t, w.WriteHeader(&archive.Header{Name: name, Sequence: sequence, Timestamp: int64(sequence), PayloadSize: int64(len(body))}))
		_, err := w.Write([]byte(body))
		check(t, err)
	}
	write("state.json", 0, `{"first_seq":1}`)
	for i := range uint64(messages) {
		write(fmt.Sprint("s.", i), i+1, "body")
	}
	write("", 0, "")
	check(t, compressed.Close())
	return io.MultiReader(bytes.NewReader(out.Next(out.Len()/2)), call(midway), &out)
}

// call is an empty reader that calls a function.
type call func() error

func (c call) Read([]byte) (int, error) {
	if err := c(); err != nil {
		return 0, err
	}
	return 0, io.EOF
}

func nothing() error { return nil }

// infoOf waits until a server answers for the stream. It returns nil if there is no stream.
func infoOf(t *testing.T, conn *nats.Conn) (info *jetstream.StreamInfo) {
	t.Helper()
	js, err := jetstream.New(conn)
	check(t, err)
	await(t, "an answer about the stream", func() bool {
		info, err = lookUp(t.Context(), js, "S")
		return errors.Is(err, jetstream.ErrStreamNotFound) || err == nil && (info.Cluster == nil || info.Cluster.Leader != "" || !Complete(info))
	})
	return info
}

func wantAll(t *testing.T, info *jetstream.StreamInfo) {
	t.Helper()
	if info == nil || !Complete(info) || info.State.Msgs != messages || info.Config.Metadata["own"] != "kept" {
		t.Fatalf("the stream is not complete: %+v", info)
	}
}

func TestARestoreOutlastsAnArchiveThatPausesForAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := server.NewServer(&server.Options{DontListen: true, JetStream: true, StoreDir: t.TempDir(), NoSigs: true})
		check(t, err)
		s.Start()
		defer func() { s.Shutdown(); s.WaitForShutdown(); time.Sleep(time.Hour) }()
		conn, err := nats.Connect("", nats.InProcessServer(s))
		check(t, err)
		defer conn.Close()
		check(t, Send(t.Context(), conn, streamConfig(1), archiveWith(t, func() error { time.Sleep(time.Minute); return nil })))
		wantAll(t, infoOf(t, conn))

		err = Send(t.Context(), conn, streamConfig(1), archiveWith(t, nothing))
		if api, ok := errors.AsType[*jetstream.APIError](err); !ok || api.ErrorCode != errCodeStreamExists {
			t.Error("a second restore has ended with ", err)
		}
		wantAll(t, infoOf(t, conn))
	})
}

// A server that is stopped during a restore would leave the goroutines of the stream.
func TestACancelledRestoreHasEndedAtTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := server.NewServer(&server.Options{DontListen: true, JetStream: true, StoreDir: t.TempDir(), NoSigs: true})
		check(t, err)
		s.Start()
		defer func() { s.Shutdown(); s.WaitForShutdown(); time.Sleep(time.Hour) }()
		conn, err := nats.Connect("", nats.InProcessServer(s))
		check(t, err)
		defer conn.Close()
		ended, err := conn.SubscribeSync(server.JSAdvisoryStreamRestoreCompletePre + ".S")
		check(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()

		err = Send(ctx, conn, streamConfig(1), archiveWith(t, func() error { cancel(); return nil }))
		if advisories, _, _ := ended.Pending(); !errors.Is(err, context.Canceled) || advisories != 1 {
			t.Errorf("Send has returned %v after %d advisories of the end", err, advisories)
		}
	})
}
