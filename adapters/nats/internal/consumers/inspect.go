package consumers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"golang.org/x/sync/errgroup"

	"github.com/grove-coordination/grove/adapters/nats/internal/embedded"
	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
	"github.com/grove-coordination/grove/adapters/nats/internal/message"
	"github.com/grove-coordination/grove/adapters/nats/internal/publisher"
	"github.com/grove-coordination/grove/adapters/nats/internal/service"
	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	inspectTimeout  = 3 * time.Second // for all streams of a request
	parallelStreams = 16
	maxFindings     = 2000 // of a reply
	maxWaiting      = 16   // requests on one connection; NATS drops further ones
)

// Finding names a consumer that gets nothing, or not all that it has asked for.
type Finding struct {
	Stream   int64  `json:"stream,omitempty"`   // the ID of an account's stream; 0 for the shared one
	Account  string `json:"account,omitempty"`  // of that stream
	Consumer string `json:"consumer,omitempty"` // "" if the consumers of the stream could not be read
	Problem  string `json:"problem"`            // with the remedy
}

// Progress says how far the stream of an account has come.
type Progress struct {
	Stream      int64     `json:"stream"`
	Account     string    `json:"account"`
	Messages    uint64    `json:"messages"`
	Bytes       uint64    `json:"bytes"`
	Consumers   int       `json:"consumers"`
	LastMessage time.Time `json:"last_message,omitzero"`
}

// reply is the answer to a request for the findings.
type reply struct {
	Findings []Finding  `json:"findings"`
	Streams  []Progress `json:"streams,omitempty"`
}

// Stream is a stream to inspect.
type Stream struct {
	sdk.Stream // zero for the shared one
	JetStream  jetstream.JetStream
	Asker      Asker // zero for a client without an account
}

// Asker is the login that asks about the shared stream.
type Asker struct {
	Account   string
	Rights    sdk.Rights
	HasStream bool // the account has left the shared stream
}

// Inspector looks at the consumers of streams. Many goroutines may use it at once.
type Inspector struct {
	Host    sdk.Host // has the spaces too; nil if the stream's rights are unknown
	Name    string   // of the streams
	Prefix  string   // of their subjects
	Filter  publisher.Filter
	Names   *Names // nil for an external server
	Quota   *Quota // likewise
	Monitor *Monitor
	Log     *slog.Logger

	// Streams returns all streams that can have consumers now. It wakes none.
	Streams func(ctx context.Context) ([]Stream, error)

	// Servers returns the members whose embedded servers are connected, or none outside a NATS cluster. It may be nil.
	Servers func(ctx context.Context) []string

	// Token returns the identities of the publisher's token. It is nil without one.
	Token func(ctx context.Context) ([]sdk.Identity, error)
}

// Handler returns what answers a request with the findings in some streams.
func (in *Inspector) Handler(ctx context.Context, streams func(context.Context) ([]Stream, error)) nats.MsgHandler {
	return paced(ctx, in.Prefix, func(*nats.Msg) *nats.Msg { return in.answer(ctx, streams) })
}

// paced returns a handler that sends an answer to each request, and pauses after it. Prefix is that of the changes.
func paced(ctx context.Context, prefix string, answer func(request *nats.Msg) *nats.Msg) nats.MsgHandler {
	return func(request *nats.Msg) {
		_ = request.Sub.SetPendingLimits(maxWaiting, maxRequest) // fails only after the subscription's end
		// On an external server, the reply has the publisher's permissions.
		if request.Reply == "" || request.Reply[0] == '$' || strings.HasPrefix(request.Reply, prefix+".") {
			return
		}
		began := time.Now()
		_ = request.RespondMsg(answer(request))             // the client may have gone
		sleep.For(ctx, min(time.Since(began), time.Second)) // so a client cannot keep JetStream busy
	}
}

func (in *Inspector) answer(ctx context.Context, list func(context.Context) ([]Stream, error)) *nats.Msg {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	streams, err := list(ctx)
	if err != nil {
		return service.ErrorReply(sdk.CodeConnectionLoss, err.Error())
	}
	found, progress := make([][]Finding, len(streams)), make([]Progress, len(streams))
	var inspecting errgroup.Group
	inspecting.SetLimit(parallelStreams)
	for i, s := range streams {
		inspecting.Go(func() error {
			add := func(consumer, problem string) {
				found[i] = append(found[i], Finding{s.ID, s.Account, consumer, problem})
			}
			stream, err := s.JetStream.Stream(ctx, in.Name)
			if err == nil {
				state := stream.CachedInfo().State
				progress[i] = Progress{s.ID, s.Account, state.Msgs, state.Bytes, state.Consumers, state.LastTime}
				err = in.inspect(ctx, s, stream, add)
			}
			if err != nil && !errors.Is(err, jetstream.ErrStreamNotFound) { // a new one has no consumers
				add("", "its consumers cannot be read now: "+err.Error())
			}
			return nil
		})
	}
	_ = inspecting.Wait() // an error is a finding
	all := append([]Finding{}, slices.Concat(found...)...)
	if len(all) > maxFindings {
		all = append(all[:maxFindings], Finding{Problem: fmt.Sprintf("%d more findings are left out", len(all)-maxFindings)})
	}
	progress = slices.DeleteFunc(progress, func(p Progress) bool { return p.Stream == 0 })
	body, _ := json.Marshal(reply{all, progress}) // cannot fail
	return &nats.Msg{Data: body}
}

// inspect calls add for each problem of a stream's consumers.
func (in *Inspector) inspect(ctx context.Context, s Stream, stream jetstream.Stream, add func(consumer, problem string)) (err error) {
	all, err := listConsumers(ctx, stream)
	if err != nil || len(all) == 0 {
		return err
	}
	var rights sdk.Rights // the zero value allows all
	var ended error
	if in.Token != nil {
		s.Reader, ended = in.Token(ctx) // the publisher reports a token that has ended
	}
	if in.Host != nil && ended == nil {
		rights, _ = in.Host.AwaitRights(ctx, s.Reader, 0) // a stream that has ended has none
	}
	var own ownStream
	if s.ID != 0 {
		own.account = s.Account
		own.LoginStream, err = in.Host.StreamOf(ctx, s.Reader, false)
	}
	var declared map[string]declaration
	if s.ID == 0 && in.Names != nil {
		declared, err = in.Names.read(ctx, all)
	}
	for _, c := range all {
		shared, asker := s.ID == 0, "" // the asker's account, if it has declared this consumer
		if declared[c.Name].Account == digest(c.Name, s.Asker.Account) {
			asker = s.Asker.Account
		}
		problems := []string{in.checkFilters(c, rights, own, asker), in.checkPlace(stream.CachedInfo(), c, shared), checkDelivery(c, shared)}
		if problems[0] == "" && asker != "" {
			problems[0] = in.checkSpaces(c, rights, s.Asker)
		}
		if problems[0] != "" && asker != "" && s.Asker.HasStream {
			problems[0] = leftBehind
		}
		if problems[0] == "" {
			problems[0] = in.checkLacks(c, own)
		}
		for _, problem := range append(problems, declared[c.Name].problem(c.Created)) {
			if problem != "" {
				add(c.Name, problem)
			}
		}
	}
	return err
}

// checkFilters describes the first filter of a consumer that no message can pass, or returns "". It names no filter of the
// shared stream, whose findings all its clients get.
func (in *Inspector) checkFilters(c *jetstream.ConsumerInfo, rights sdk.Rights, own ownStream, asker string) string {
	shared := own.account == ""
	for _, filter := range jsapi.Filters(c.Config) {
		which := "a filter"
		if !shared {
			which = fmt.Sprintf("its filter %.200s", filter)
		}
		kind, root, ok := message.ParseFilter(in.Prefix, filter)
		switch {
		case !ok:
			return fmt.Sprintf("%s matches no subject: write it as %s.KIND.PATH, such as %[2]s.*.app.>", which, in.Prefix)
		case root == "":
		case kind != 0 && !in.Filter.Passes(kind), !in.Filter.Reaches(root):
			return which + " asks for changes that are not published: see the keys nats.paths and nats.kinds"
		case spaces.ReadsBelow(rights, root):
		case in.Token != nil:
			return which + " asks for nodes that the publisher's token may not read: give it one that allows them; a space needs a role too"
		case shared && in.Names == nil:
			return which + " asks for a space, which this stream lacks: add a publisher with that team's token"
		case shared:
			return which + " asks for a space, which the shared stream lacks: " + remedyForSpace(asker)
		default:
			return which + " asks for nodes that the stream lacks: " + own.remedyFor(root)
		}
	}
	return ""
}

// checkSpaces names a space that lies within a filter of the asker's own consumer on the shared stream, and that the asker
// may read. It returns "" if there is none.
func (in *Inspector) checkSpaces(c *jetstream.ConsumerInfo, shared sdk.Rights, asker Asker) string {
	for _, space := range shared.Subtrees {
		if space.Perms == 0 && in.asksFor(c, space.Path) && spaces.ReadsBelow(asker.Rights, space.Path) {
			return fmt.Sprintf("it misses your space %.200s, which the shared stream lacks: %s", space.Path, ownStreamFor(asker.Account))
		}
	}
	return ""
}

// checkLacks names a space of the account that lies within a filter of a consumer, and that its own stream lacks. It returns
// "" if there is none.
func (in *Inspector) checkLacks(c *jetstream.ConsumerInfo, own ownStream) string {
	missed := slices.DeleteFunc(slices.Clone(own.Lacks), func(space string) bool { return !in.asksFor(c, space) })
	if len(missed) == 0 {
		return ""
	}
	return fmt.Sprintf("it misses the account's space %.200s, which the stream lacks: narrow its filter, or %s", missed[0], own.adding(missed...))
}

// asksFor reports whether a filter of a consumer matches a node below a path.
func (in *Inspector) asksFor(c *jetstream.ConsumerInfo, path string) bool {
	below := message.Subject(in.Prefix, "*", path) + ".>"
	return slices.ContainsFunc(jsapi.Filters(c.Config), func(filter string) bool { return server.SubjectsCollide(filter, below) })
}

// checkPlace says when a consumer may have missed changes, or returns "".
func (in *Inspector) checkPlace(stream *jetstream.StreamInfo, c *jetstream.ConsumerInfo, shared bool) string {
	at := publisher.FellBehind(stream, c.Name)
	if at.Before(c.Created) {
		return ""
	}
	problem := "it may have missed changes at " + at.Format(time.RFC3339)
	limit := "nats.account_max_bytes (up to nats.max_bytes)"
	if in.Names == nil {
		limit = "its max_bytes in NATS"
	} else if shared {
		limit = "nats.max_bytes"
	}
	more := "; if the stream is full, raise " + limit
	if !receivesGaps(in.Prefix, c.Config) {
		return problem + ", and its filters hide the gap: read the nodes again, and add " + in.Prefix + ".gap to them" + more
	}
	return problem + ", and got a gap: its program must read the nodes again; if no program uses the consumer, delete it" + more
}

// checkDelivery describes a push consumer that the clients with an account cannot hear, or returns "".
func checkDelivery(c *jetstream.ConsumerInfo, shared bool) string {
	switch to := c.Config.DeliverSubject; {
	case to == "" || c.PushBound:
	case !shared && !embedded.ReachesLoginAccount(to):
		return "no client can hear its deliver subject: choose one below _INBOX"
	case shared && c.Delivered.Consumer == 0 && c.NumPending > 0 && !strings.HasPrefix(to, embedded.PushPrefix+"."):
		return "no client has heard its deliver subject: an account needs one below " + embedded.PushPrefix + ", or 'grove stream set'"
	}
	return ""
}
