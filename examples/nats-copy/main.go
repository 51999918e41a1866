// Nats-copy keeps a copy of a subtree through NATS alone, and prints it as one line of JSON whenever it has changed. It is
// written to be copied: change the function show. README.md explains the steps.
//
//	nats-copy PATH [URL,URL...]
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const timeout = 3 * time.Second // of a request

// page is a reply to a request for a snapshot.
type page struct {
	Zxid     int64
	Stream   string
	Sequence uint64
	Subjects []string
	Next     string
	Error    *struct{ Text string }
	Nodes    []struct {
		Path, Data string
		Binary     []byte `json:"data_base64"`
	}
}

// subtree holds the copy.
type subtree struct {
	root  string
	nodes map[string]string // the data, by path
	start page              // says where the stream continues after the snapshot
}

func main() {
	if len(os.Args) < 2 || len(os.Args) > 3 || !strings.HasPrefix(os.Args[1], "/") {
		log.Fatal("usage: nats-copy PATH [URL,URL...]")
	}
	conn, err := nats.Connect(strings.Join(os.Args[2:], ""), nats.MaxReconnects(-1), nats.RetryOnFailedConnect(true))
	if err != nil {
		log.Fatal(err)
	}
	for ; ; time.Sleep(time.Second) {
		s := subtree{root: os.Args[1], nodes: map[string]string{}}
		if err = s.load(conn); err == nil {
			s.show()
			err = s.follow(conn)
		}
		log.Print("starting again: ", err)
	}
}

// show prints the copy.
func (s *subtree) show() {
	if err := json.NewEncoder(os.Stdout).Encode(s.nodes); err != nil {
		log.Fatal(err)
	}
}

// load reads all pages of a snapshot.
func (s *subtree) load(conn *nats.Conn) error {
	request, err := json.Marshal(map[string]string{"path": s.root})
	if err != nil {
		return err
	}
	for subject := "grove-service.snapshot"; subject != ""; subject = s.start.Next {
		reply, err := conn.Request(subject, request, timeout)
		if err != nil {
			return err
		}
		s.start = page{}
		if err := json.Unmarshal(reply.Data, &s.start); err != nil {
			return err
		}
		if s.start.Error != nil {
			return errors.New(s.start.Error.Text)
		}
		for _, node := range s.start.Nodes {
			s.nodes[node.Path] = node.Data + string(node.Binary)
		}
	}
	return nil
}

// follow applies the changes after the snapshot, until some may be missing.
func (s *subtree) follow(conn *nats.Conn) error {
	ctx := context.Background()
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(timeout))
	if err != nil {
		return err
	}
	stream, err := js.Stream(ctx, s.start.Stream)
	if err != nil {
		return err
	}
	consumer, err := stream.CreateConsumer(ctx, jetstream.ConsumerConfig{
		FilterSubjects: s.start.Subjects, DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: s.start.Sequence,
		AckPolicy: jetstream.AckNonePolicy, InactiveThreshold: 30 * time.Second,
	})
	if err != nil {
		return err
	}
	for next, received := s.start.Sequence, uint64(0); ; {
		before, err := consumer.Info(ctx) // fails if the consumer's server has died
		if err != nil {
			return err
		}
		batch, err := consumer.Fetch(500, jetstream.FetchMaxWait(time.Second))
		if err != nil {
			return err
		}
		first, changed := next, false
		for msg := range batch.Messages() {
			meta, err := msg.Metadata()
			if received++; err != nil || meta.Sequence.Consumer != received {
				return errors.New("a message was lost on the way")
			}
			applied, err := s.apply(msg)
			if err != nil {
				return err
			}
			next, changed = meta.Sequence.Stream+1, changed || applied
		}
		switch info, err := stream.Info(ctx); {
		case err != nil:
			return err
		case received < before.Delivered.Consumer:
			return errors.New("a message was lost on the way")
		case info.State.FirstSeq > first:
			return errors.New("the stream has dropped messages that were not read")
		case changed:
			s.show()
		}
	}
}

// apply reports whether a message has changed the copy. It returns an error if the copy needs a new snapshot.
func (s *subtree) apply(msg jetstream.Msg) (bool, error) {
	header := msg.Headers()
	zxid, _ := strconv.ParseInt(header.Get("Grove-Zxid"), 10, 64) // 0 for a message of another program
	path, _ := url.PathUnescape(header.Get("Grove-Path"))
	inside := strings.HasPrefix(path+"/", strings.TrimSuffix(s.root, "/")+"/")
	switch kind := header.Get("Grove-Kind"); {
	case zxid <= s.start.Zxid || kind == "progress" || path != "" && !inside:
		return false, nil
	case kind == "created" || kind == "changed":
		s.nodes[path] = string(msg.Data())
	case kind == "deleted":
		delete(s.nodes, path)
	default: // a gap, a skipped change, or an ACL that may hide or reveal data
		return false, fmt.Errorf("a message of the kind %s", kind)
	}
	return true, nil
}
