package natsmirror

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
)

const (
	checkTime = 5 * time.Second // between two checks of a subscription's consumer
	ackWait   = 5 * time.Second
	heartbeat = "100"            // the status of a pull that still waits
	gapKey    = "grove-nats.gap" // in a consumer's metadata until OnGap has succeeded, so that the gap outlasts a crash
)

var escaped = regexp.MustCompile(`[^\w/=:@+~!,-]`) // in a subject

// consumerInfo is JetStream's reply to a request about a consumer.
type consumerInfo struct {
	Config  *jetstream.ConsumerConfig // nil if the consumer is missing
	Pending int                       `json:"num_ack_pending"`
	Created time.Time
	Error   *jetstream.APIError
}

func (c consumerInfo) err() error {
	if c.Error == nil || c.Error.ErrorCode == jetstream.JSErrCodeConsumerNotFound {
		return nil
	}
	return c.Error
}

func (s *subscription) ask(ctx context.Context, verb string, request map[string]any) (consumerInfo, error) {
	return ask[consumerInfo](ctx, s.conn, "$JS.API.CONSUMER."+verb+"."+s.Stream+"."+s.name, request)
}

// setPaths sets the roots and the filters.
func (s *subscription) setPaths(paths []string) {
	s.roots = make(map[string]bool, len(paths))
	for _, path := range paths {
		s.roots[path] = true
	}
	s.filters = []string{s.Subject + ".gap", s.Subject + ".skipped", s.Subject + ".*.%long.*"}
	for root := range s.roots {
		if parent, _ := sdk.SplitPath(root); root == "/" {
			s.filters[2] = s.Subject + ".*.>"
		} else if !s.covers(parent) { // NATS refuses an overlap
			root = escaped.ReplaceAllStringFunc(root, func(c string) string { return strings.ReplaceAll(fmt.Sprintf(" % X", c), " ", "%") })
			node := s.Subject + ".*" + strings.ReplaceAll(root, "/", ".")
			s.filters = append(s.filters, node, node+".>")
		}
	}
	slices.Sort(s.filters)
}

// covers reports whether a path is at or below a root.
func (s *subscription) covers(path string) bool {
	for path != "" && !s.roots[path] {
		path, _ = sdk.SplitPath(path)
	}
	return path != ""
}

// declare creates or updates the consumer. It returns the ID of a gap that OnGap has not seen, and the unacknowledged count.
func (s *subscription) declare(ctx context.Context) (gap string, pending int, err error) {
	info, err := s.ask(ctx, "INFO", map[string]any{})
	if err != nil {
		return "", 0, err
	}
	c, action, filters, limit := cmp.Or(info.Config, &jetstream.ConsumerConfig{}), "update", s.filters, s.Batch
	if c.AckPolicy != jetstream.AckExplicitPolicy || c.DeliverSubject != "" {
		return "", 0, fmt.Errorf("%s is not a pull consumer with the ack policy explicit: remove it, or use another name: %w", s.name, sdk.CodeBadArguments)
	}
	if info.Config == nil {
		action = "create"
	}
	if s.Pool {
		limit = 10 * maxBatch
	}
	gap = c.Metadata[gapKey]
	if !slices.Equal(c.FilterSubjects, filters) { // a new or lost consumer, or other paths
		if info.Config != nil && info.Created.Equal(s.declared) { // a restore creates another consumer, with earlier paths
			return "", 0, fmt.Errorf("another process has changed the paths of %s: run one version, or use two names: %w", s.name, sdk.CodeBadArguments)
		}
		gap = rand.Text()
	} else if gap == s.reported {
		gap = ""
	}
	declared := info
	if gap != c.Metadata[gapKey] || c.AckWait != ackWait || c.MaxDeliver != -1 || c.MaxAckPending != limit {
		if c.Metadata == nil {
			c.Metadata = map[string]string{}
		}
		c.Durable, c.FilterSubject, c.FilterSubjects, c.Metadata[gapKey] = s.name, "", filters, gap
		c.AckWait, c.MaxDeliver, c.MaxAckPending = ackWait, -1, limit
		declared, err = s.ask(ctx, "CREATE", map[string]any{"stream_name": s.Stream, "config": c, "action": action})
	}
	if err == nil {
		s.declared = declared.Created
	}
	return gap, info.Pending, err
}

// next returns the ID of a gap, or the messages of a pull. Outside a pool, no earlier message is unacknowledged.
func (s *subscription) next(ctx context.Context) (gap string, messages []*nats.Msg, err error) {
	count, long := s.Batch, false
	if !time.Now().Before(s.due) {
		var pending int
		if gap, pending, err = s.declare(ctx); gap != "" || err != nil {
			return gap, nil, err
		}
		s.due = time.Now().Add(checkTime)
		if !s.Pool {
			count = max(count, pending)
		}
		long = s.idle && (s.Pool || pending <= 1)
	}
	if messages, err = s.pull(ctx, count, long); err != nil {
		return "", nil, explain(s.conn, err)
	}
	if ordered := len(messages) > 0 && count > 1 && !s.Pool; ordered || slices.ContainsFunc(messages, s.bypassesHandler) {
		info, err := s.ask(ctx, "INFO", map[string]any{})
		if err == nil && (info.Config == nil || !slices.Equal(info.Config.FilterSubjects, s.filters)) {
			err = errors.New("the consumer has changed")
		}
		if err != nil || ordered && info.Pending != len(messages) {
			s.answer(messages, "-NAK")
			return "", nil, cmp.Or(err, errors.New("earlier changes are not acknowledged yet"))
		}
	}
	slices.SortFunc(messages, func(a, b *nats.Msg) int { return cmp.Compare(identityOf(a).sequence, identityOf(b).sequence) })
	return "", messages, nil
}

// bypassesHandler reports whether the handler does not get msg, which may be meant for a process that has changed the paths.
func (s *subscription) bypassesHandler(msg *nats.Msg) bool {
	change, gap, _ := s.read(msg) // deliver reports the error
	return gap || change.Kind == 0
}

// pull returns up to count messages that arrive within a second. A long pull instead waits for a single message until the
// next check, because NATS replicates each pull. Its heartbeats show that the member still answers.
func (s *subscription) pull(ctx context.Context, count int, long bool) (messages []*nats.Msg, err error) {
	inbox, err := s.conn.SubscribeSync(s.conn.NewInbox())
	if err != nil {
		return nil, err
	}
	defer func() { _ = inbox.Unsubscribe() }() // it fails only if the connection is closed
	request := fmt.Appendf(nil, `{"batch":%d,"expires":%d}`, count, batchTime)
	if long {
		count, request = 1, fmt.Appendf(nil, `{"batch":1,"expires":%d,"idle_heartbeat":%d}`, checkTime, time.Second)
	}
	err = s.conn.PublishRequest("$JS.API.CONSUMER.MSG.NEXT."+s.Stream+"."+s.name, inbox.Subject, request)
	for err == nil && len(messages) < count {
		var msg *nats.Msg
		if msg, err = within(ctx, inbox.NextMsgWithContext); err == nil && msg.Reply != "" {
			messages = append(messages, msg)
		} else if err == nil && msg.Header.Get("Status") != heartbeat { // any other status ends the batch
			break
		}
	}
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		leaveIfHung(s.conn)
	}
	return messages, err
}

func (s *subscription) answer(messages []*nats.Msg, word string) {
	for _, msg := range messages {
		_ = s.conn.Publish(msg.Reply, []byte(word)) // NATS then delivers the message again
	}
}

// identity has the sequence number and the time of a message. The number alone can recur after a restore.
type identity struct{ sequence, time uint64 }

func identityOf(msg *nats.Msg) identity {
	meta, err := msg.Metadata()
	if err != nil {
		return identity{}
	}
	return identity{meta.Sequence.Stream, uint64(meta.Timestamp.UnixNano())}
}
