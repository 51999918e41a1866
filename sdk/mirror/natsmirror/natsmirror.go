// Package natsmirror is the source of package mirror for subscribers of NATS. It is a package of its own, so that only
// they depend on nats.go.
package natsmirror

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror"
)

const (
	timeout   = 3 * time.Second // of a request
	batch     = 500             // messages of one update
	batchTime = time.Second     // for which they are collected
)

var errLost = errors.New("a message was lost on the way")

// Source returns a source that asks Grove's service for a snapshot, and then reads the changes. service is the server's key
// nats.service; "" stands for its default. The server must publish all kinds of changes. An update can end inside a
// transaction.
//
// With a login to an account, the copy has the nodes that this login may read, and starts again when its roles change that.
// When nats.go closes the connection because the login is wrong or revoked, the error wraps sdk.CodeAuthFailed.
//
// Any other connection reads the shared stream, and gets the changes of up to a second in one update. A node whose data is
// withheld has none, and its change is Private. With a body that is more than the data, each change costs a new snapshot.
func Source(conn *nats.Conn, service string) mirror.Source {
	service = cmp.Or(service, "grove-service")
	return func(ctx context.Context, root string, send func(mirror.Update) error) error {
		start, nodes, err := load(ctx, conn, service+".snapshot", root)
		if err != nil {
			return err
		}
		if start.Stream == "" && start.Follow == nil {
			return fmt.Errorf("the server publishes without JetStream, or is too old for an account's copy: %w", sdk.CodeUnimplemented)
		}
		if err := send(mirror.Update{Fresh: true, Changes: nodes}); err != nil {
			return err
		}
		if start.Follow != nil {
			return subtree{root, start}.followAccount(ctx, conn, service+".follow", send)
		}
		return subtree{root, start}.follow(ctx, conn, send)
	}
}

// refusal is the part of a reply that can hold an error.
type refusal struct {
	Error *struct {
		Code sdk.Code
		Text string
	}
}

func (r refusal) err() error {
	if r.Error == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", r.Error.Text, r.Error.Code)
}

// page is a reply to a request for a snapshot.
type page struct {
	refusal
	Zxid     int64
	Stream   string
	Sequence uint64
	Subjects []string
	Next     string
	Follow   *followRequest
	Nodes    []struct {
		Path, Data string
		Version    int32
		Binary     []byte `json:"data_base64"`
		Truncated  bool   `json:"data_truncated"`
		Withheld   bool   `json:"data_withheld"`
	}
}

// load reads all pages of a snapshot. The last one says where the changes continue.
func load(ctx context.Context, conn *nats.Conn, subject, root string) (last page, nodes []sdk.Change, err error) {
	for ; err == nil && subject != ""; subject = last.Next {
		last, err = ask[page](ctx, conn, subject, map[string]string{"path": root})
		for _, node := range last.Nodes {
			if node.Truncated {
				return last, nil, fmt.Errorf("the data of %s is larger than a message of NATS", node.Path)
			}
			data := append(node.Binary, node.Data...)
			nodes = append(nodes, sdk.Change{Kind: sdk.Created, Path: node.Path, Data: data, Version: node.Version, Private: node.Withheld})
		}
	}
	return last, nodes, err
}

// ask returns the reply to a request, or the error in it.
func ask[Reply interface{ err() error }](ctx context.Context, conn *nats.Conn, subject string, request any) (reply Reply, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return reply, err
	}
	msg, err := within(ctx, func(ctx context.Context) (*nats.Msg, error) { return conn.RequestWithContext(ctx, subject, body) })
	if err != nil {
		return reply, explain(conn, err)
	}
	if err := json.Unmarshal(msg.Data, &reply); err != nil {
		return reply, err
	}
	return reply, reply.err()
}

// explain adds what the connection knows to the error of a request. A closed connection never opens again, so it gets a
// code that ends the copy.
func explain(conn *nats.Conn, err error) error {
	switch closed, last := conn.IsClosed(), conn.LastError(); {
	case closed && errors.Is(last, nats.ErrAuthorization):
		return fmt.Errorf("the login is wrong or revoked: %w: %w: %w", last, nats.ErrConnectionClosed, sdk.CodeAuthFailed)
	case closed:
		return fmt.Errorf("%w: %w", nats.ErrConnectionClosed, sdk.CodeBadArguments)
	case last != nil:
		return fmt.Errorf("%w; the connection's last error is: %v", err, last)
	}
	return err
}

// subtree is a copy whose snapshot has been read.
type subtree struct {
	root  string
	start page
}

// follow sends the changes after the snapshot, until some may be missing.
func (s subtree) follow(ctx context.Context, conn *nats.Conn, send func(mirror.Update) error) error {
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	stream, err := within(ctx, func(ctx context.Context) (jetstream.Stream, error) { return js.Stream(ctx, s.start.Stream) })
	if err != nil {
		return err
	}
	consumer, err := within(ctx, func(ctx context.Context) (jetstream.Consumer, error) {
		return stream.CreateConsumer(ctx, jetstream.ConsumerConfig{
			FilterSubjects: s.start.Subjects, DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: s.start.Sequence,
			AckPolicy: jetstream.AckNonePolicy, InactiveThreshold: 30 * time.Second,
		})
	})
	if err != nil {
		return err
	}
	for at := (position{next: s.start.Sequence}); ; {
		changes, err := s.fetch(ctx, stream, consumer, &at)
		if len(changes) > 0 {
			err = send(mirror.Update{Changes: changes})
		}
		if err != nil {
			return err
		}
	}
}

// position says how far a consumer has been read.
type position struct {
	next     uint64 // sequence number in the stream
	received uint64 // messages
}

// fetch returns the next changes, if it is sure that none before them is missing.
func (s subtree) fetch(ctx context.Context, stream jetstream.Stream, consumer jetstream.Consumer, at *position) ([]sdk.Change, error) {
	before, err := within(ctx, consumer.Info) // fails if the consumer's server has died
	if err != nil {
		return nil, err
	}
	messages, err := consumer.Fetch(batch, jetstream.FetchMaxWait(batchTime))
	if err != nil {
		return nil, err
	}
	var changes []sdk.Change
	first := at.next
	for msg := range messages.Messages() {
		meta, err := msg.Metadata()
		if at.received++; err != nil || meta.Sequence.Consumer != at.received {
			return nil, errLost
		}
		if changes, err = s.appendChange(changes, msg.Headers(), msg.Data()); err != nil {
			return nil, err
		}
		at.next = meta.Sequence.Stream + 1
	}
	switch info, err := within(ctx, func(ctx context.Context) (*jetstream.StreamInfo, error) { return stream.Info(ctx) }); {
	case err != nil:
		return nil, err
	case at.received < before.Delivered.Consumer:
		return nil, errLost
	case info.State.FirstSeq > first:
		return nil, errors.New("the stream has dropped messages that were not read")
	}
	return changes, nil
}

// within limits the time of a request, also if ctx has a later deadline.
func within[T any](ctx context.Context, request func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return request(ctx)
}

var kinds = map[string]sdk.ChangeKind{"created": sdk.Created, "changed": sdk.Changed, "deleted": sdk.Deleted}

// appendChange appends the change in a message, if it concerns the copy. An error asks for a new snapshot.
func (s subtree) appendChange(changes []sdk.Change, header nats.Header, body []byte) ([]sdk.Change, error) {
	zxid, _ := strconv.ParseInt(header.Get("Grove-Zxid"), 10, 64) // 0 for a message of another program
	version, _ := strconv.ParseInt(header.Get("Grove-Version"), 10, 32)
	path, _ := url.PathUnescape(header.Get("Grove-Path"))
	switch kind := header.Get("Grove-Kind"); {
	case header.Get("Grove-Gap-Consumers") != "": // fetch notices by itself when the copy falls behind
		return changes, nil
	case kind == "gap":
		return nil, errors.New("a gap: changes are missing, or the login has other rights")
	case zxid <= s.start.Zxid || kind == "progress" || path != "" && !sdk.Below(path, s.root):
		return changes, nil
	case kinds[kind] == 0: // a skipped change, or an ACL that may hide or reveal data
		return nil, fmt.Errorf("a message of the kind %s", kind)
	case header.Get("Grove-Truncated") != "" || header.Get("Grove-Path-Truncated") != "":
		return nil, errors.New("a message is truncated")
	case strings.HasPrefix(header.Get("Content-Type"), "application/cloudevents"), bytes.HasPrefix(body, fmt.Appendf(nil, `{"zxid":%d,`, zxid)):
		return nil, errors.New("a message has more than the data: set nats.body to raw")
	default:
		private := header.Get("Grove-Withheld") != ""
		return append(changes, sdk.Change{Kind: kinds[kind], Path: path, Data: body, Version: int32(version), Private: private}), nil
	}
}
