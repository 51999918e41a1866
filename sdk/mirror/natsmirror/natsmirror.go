// Package natsmirror subscribes to Grove's changes through NATS, and is the source of package mirror for NATS. It is a
// package of its own, so that only its users depend on nats.go.
package natsmirror

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/mirror"
	"github.com/grove-coordination/grove/sdk/mirror/internal/asof"
)

const (
	timeout   = 3 * time.Second // of a request
	batch     = 500             // messages of one update
	batchTime = time.Second     // for which they are collected
)

var (
	errLost     = errors.New("a message was lost on the way")
	errEnvelope = errors.New("a message has more than the data: set nats.body to raw")
)

// Source returns a source that asks Grove's service for a snapshot, and then reads the changes. service is the server's key
// nats.service; "" stands for its default. The server must publish all kinds of changes.
//
// With a login to an account, the copy has the nodes that this login may read, and starts again when its roles change that.
// When nats.go closes the connection because the login is wrong or revoked, the error wraps sdk.CodeAuthFailed.
//
// Any other connection reads the shared stream, and gets the changes of up to a second in one update. A node whose data is
// withheld has none, and its change is Private. With a body that is more than the data, each change costs a new snapshot.
func Source(conn *nats.Conn, service string) mirror.Source {
	service = cmp.Or(service, "grove-service")
	return func(ctx context.Context, root string, send func(mirror.Update) error) error {
		began := time.Now()
		start, nodes, err := load(ctx, conn, service+".snapshot", root)
		if err != nil {
			return err
		}
		if start.Stream == "" && start.Follow == nil {
			return fmt.Errorf("the server publishes without JetStream: %w", sdk.CodeUnimplemented)
		}
		s := &subtree{root: root, start: start, send: send}
		if err := send(mirror.Update{Fresh: true, Changes: nodes, Zxid: start.Zxid, AsOf: s.clock.Next(began)}); err != nil {
			return err
		}
		if start.Follow != nil {
			return s.followAccount(ctx, conn, service+".follow")
		}
		return s.follow(ctx, conn)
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
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		leaveIfHung(conn)
	}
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
	send  func(mirror.Update) error
	clock asof.Clock

	held  []sdk.Change // that the copy does not show yet
	zxids []int64      // of those changes
	open  int64        // the zxid of the transaction whose end has not been read, or 0
}

// release sends the held changes of complete transactions. If current is set, the copy then has all changes before at.
func (s *subtree) release(at time.Time, current bool) error {
	if !current {
		at = time.Time{}
	}
	n := s.complete()
	if n == 0 {
		s.clock.Confirm(at)
		return nil
	}
	update := mirror.Update{Changes: s.held[:n:n], Zxid: s.zxids[n-1], AsOf: s.clock.Next(at)}
	s.held, s.zxids = slices.Clone(s.held[n:]), s.zxids[n:]
	return s.send(update)
}

// complete returns how many of the held changes belong to complete transactions.
func (s *subtree) complete() int {
	if n := slices.Index(s.zxids, s.open); n >= 0 {
		return n
	}
	return len(s.held)
}

// follow sends the changes after the snapshot, until some may be missing.
func (s *subtree) follow(ctx context.Context, conn *nats.Conn) error {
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
		if err := s.fetch(ctx, conn, stream, consumer, &at); err != nil {
			return err
		}
	}
}

// position says how far a consumer has been read.
type position struct {
	next     uint64 // sequence number in the stream
	received uint64 // messages
}

// fetch sends the next changes, if it is sure that none before them is missing.
func (s *subtree) fetch(ctx context.Context, conn *nats.Conn, stream jetstream.Stream, consumer jetstream.Consumer, at *position) error {
	began := time.Now()
	before, err := within(ctx, consumer.Info) // fails if the consumer's server has died
	if err != nil {
		return err
	}
	messages, err := consumer.Fetch(batch, jetstream.FetchMaxWait(batchTime))
	if err != nil {
		return err
	}
	first := at.next
	for msg := range messages.Messages() {
		meta, err := msg.Metadata()
		if at.received++; err != nil || meta.Sequence.Consumer != at.received {
			return errLost
		}
		if err := s.hold(msg.Headers(), msg.Data()); err != nil {
			return err
		}
		if zxid, ends := placeOf(msg.Headers()); zxid != 0 && ends {
			s.open = 0
		} else if zxid != 0 {
			s.open = zxid
		}
		at.next = meta.Sequence.Stream + 1
	}
	if s.complete() < len(s.held) {
		if err := s.findEnd(ctx, conn, at.next); err != nil {
			return err
		}
	}
	switch info, err := within(ctx, func(ctx context.Context) (*jetstream.StreamInfo, error) { return stream.Info(ctx) }); {
	case err != nil:
		return err
	case at.received < before.Delivered.Consumer:
		return errLost
	case info.State.FirstSeq > first:
		return errors.New("the stream has dropped messages that were not read")
	}
	shown := at.received - uint64(len(s.held)-s.complete())
	return s.release(began, shown >= before.Delivered.Consumer+before.NumPending)
}

// storedMessage is JetStream's reply to a request for one message.
type storedMessage struct {
	Message *struct{ Hdrs []byte } // nil if no message matches
	Error   *jetstream.APIError
}

func (m storedMessage) err() error {
	if m.Error == nil || m.Error.ErrorCode == jetstream.JSErrCodeMessageNotFound {
		return nil
	}
	return m.Error
}

// findEnd completes the open transaction if the stream has its end, and the filters hide all messages from next on.
// It asks the stream's leader. With allow_direct, nats.go would ask any replica, which may lack the rest of the transaction.
func (s *subtree) findEnd(ctx context.Context, conn *nats.Conn, next uint64) error {
	subject := "$JS.API.STREAM.MSG.GET." + s.start.Stream
	last, err := ask[storedMessage](ctx, conn, subject, map[string]any{"last_by_subj": ">"})
	if err != nil {
		return err
	}
	var header nats.Header
	if last.Message != nil {
		header, _ = nats.DecodeHeadersMsg(last.Message.Hdrs) // a message without headers has no zxid
	}
	if zxid, ends := placeOf(header); zxid < s.open {
		return errors.New("the last message of the stream does not show whether a transaction is complete")
	} else if zxid == s.open && !ends {
		return nil
	}
	for _, filter := range s.start.Subjects {
		unread, err := ask[storedMessage](ctx, conn, subject, map[string]any{"seq": next, "next_by_subj": filter})
		if err != nil || unread.Message != nil {
			return err
		}
	}
	s.open = 0
	return nil
}

// placeOf returns the zxid of a message, and whether the message ends that transaction. The zxid is 0 for a message that
// can appear in the middle of another transaction: the gap of other consumers, or the message of another program.
func placeOf(header nats.Header) (zxid int64, ends bool) {
	if header.Get("Grove-Gap-Consumers") == "" {
		zxid, _ = strconv.ParseInt(header.Get("Grove-Zxid"), 10, 64)
	}
	index, _ := strconv.Atoi(header.Get("Grove-Idx"))
	size, _ := strconv.Atoi(header.Get("Grove-Txn-Size"))
	return zxid, index+1 >= size
}

// within limits the time of a request, also if ctx has a later deadline.
func within[T any](ctx context.Context, request func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return request(ctx)
}

var kinds = map[string]sdk.ChangeKind{"created": sdk.Created, "changed": sdk.Changed, "deleted": sdk.Deleted}

// hold keeps the change in a message, if it concerns the copy. An error asks for a new snapshot.
func (s *subtree) hold(header nats.Header, body []byte) error {
	zxid, _ := placeOf(header)
	version, _ := strconv.ParseInt(header.Get("Grove-Version"), 10, 32)
	path, _ := url.PathUnescape(header.Get("Grove-Path"))
	switch kind := header.Get("Grove-Kind"); {
	case header.Get("Grove-Gap-Consumers") != "": // fetch notices by itself when the copy falls behind
		return nil
	case kind == "gap":
		return errors.New("a gap: changes are missing, or the login has other rights")
	case zxid <= s.start.Zxid || kind == "progress" || path != "" && !sdk.Below(path, s.root):
		return nil
	case kinds[kind] == 0: // a skipped change, or an ACL that may hide or reveal data
		return fmt.Errorf("a message of the kind %s", kind)
	case header.Get("Grove-Truncated") != "" || header.Get("Grove-Path-Truncated") != "":
		return errors.New("a message is truncated")
	case hasEnvelope(header, body, zxid):
		return errEnvelope
	default:
		private := header.Get("Grove-Withheld") != ""
		s.held = append(s.held, sdk.Change{Kind: kinds[kind], Path: path, Data: body, Version: int32(version), Private: private})
		s.zxids = append(s.zxids, zxid)
		return nil
	}
}

func hasEnvelope(header nats.Header, body []byte, zxid int64) bool {
	return strings.HasPrefix(header.Get("Content-Type"), "application/cloudevents") || bytes.HasPrefix(body, fmt.Appendf(nil, `{"zxid":%d,`, zxid))
}
