package leader

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/sdk"
)

// checkInterval is the time between two looks at the server. JetStream's advisories report most changes earlier.
const checkInterval = 250 * time.Millisecond

// ErrChanged ends an attempt or a wait because the stream has another leader, or may be missing. That needs no attention.
var ErrChanged = errors.New("the stream has another leader")

// Server is the part of an embedded server that knows who leads.
type Server interface {
	JetStreamIsStreamLeader(account, stream string) bool
	JetStreamIsStreamAssigned(account, stream string) bool
}

// Config describes a member.
type Config struct {
	Self      string // the name of the server
	Server    Server // nil if it is standalone
	Conn      *nats.Conn
	JetStream jetstream.JetStream
	Stream    string
	Ledger    *Ledger
	Host      sdk.Host
	StandBy   func(publisher string) // is told that another member publishes
	Log       *slog.Logger
}

// Member takes part in publishing, for one run of the embedded server. One goroutine uses it.
type Member struct {
	Config
	subscriptions []*nats.Subscription
	elected       chan string // holds the leader that JetStream has announced last, until it is taken
	hole          hole
}

// Join returns a member that answers the others. The caller must close it.
func Join(c Config) (*Member, error) {
	m := &Member{Config: c, elected: make(chan string, 1)}
	if c.Server == nil {
		return m, nil
	}
	sub, err := c.Conn.Subscribe(server.JSAdvisoryStreamLeaderElectedPre+"."+c.Stream, m.noteElection)
	if err != nil {
		return nil, err
	}
	m.subscriptions = append(m.subscriptions, sub)
	err = errors.Join(
		m.answer(askLedger, func(q call) (call, bool) {
			if q.Claim {
				return call{notes: c.Ledger.claim(q.Term)}, true
			}
			return q, c.Ledger.note(q.Term, q.Sent)
		}),
		m.answer(askReach, func(call) (call, bool) {
			status, err := m.status(context.Background())
			return call{Floor: status.Floor, Last: status.Last}, err == nil
		}))
	if err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// Close stops answering.
func (m *Member) Close() {
	for _, sub := range m.subscriptions {
		_ = sub.Unsubscribe() // fails only if the connection is closed
	}
}

func (m *Member) noteElection(msg *nats.Msg) {
	var advisory server.JSStreamLeaderElectedAdvisory
	if json.Unmarshal(msg.Data, &advisory) != nil || advisory.Leader == "" {
		return
	}
	select {
	case <-m.elected:
	default:
	}
	m.elected <- advisory.Leader
}

func (m *Member) leads() bool {
	return m.Server == nil || m.Server.JetStreamIsStreamLeader(server.DEFAULT_GLOBAL_ACCOUNT, m.Stream)
}

// status asks the Grove server, which may hang.
func (m *Member) status(ctx context.Context) (sdk.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, lagLimit)
	defer cancel()
	return m.Host.Status(ctx)
}

// standBy returns ErrChanged when this member has become the leader, or has had no copy of the stream for a second.
func (m *Member) standBy(ctx context.Context) error {
	leader := ""
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for began := time.Now(); !m.leads(); {
		if time.Since(began) > time.Second && !m.Server.JetStreamIsStreamAssigned(server.DEFAULT_GLOBAL_ACCOUNT, m.Stream) {
			break
		}
		if leader == "" || leader == m.Self {
			leader = m.askLeader(ctx)
		}
		if leader != "" && leader != m.Self {
			m.StandBy(leader)
		}
		select {
		case leader = <-m.elected:
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return ErrChanged
}

// askLeader returns the leader of the stream, or "" if JetStream names none in time.
func (m *Member) askLeader(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 2*answerTimeout)
	defer cancel()
	if stream, err := m.JetStream.Stream(ctx, m.Stream); err == nil && stream.CachedInfo().Cluster != nil {
		return stream.CachedInfo().Cluster.Leader
	}
	return ""
}

// awaitDefeat returns ErrChanged when this member no longer leads.
func (m *Member) awaitDefeat(ctx context.Context) error {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	for m.leads() {
		select {
		case <-m.elected:
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return ErrChanged
}
