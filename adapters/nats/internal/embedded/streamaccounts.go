package embedded

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/grove-coordination/grove/adapters/nats/internal/jsapi"
)

// maxAccounts is the number of login accounts, or of stream accounts, after which a server restarts. Nats-server cannot
// remove an account. It differs between members, so that they do not restart together.
var maxAccounts = 8192 + rand.IntN(4096)

// syncQueue is how many answers wait for a publisher in a stream account. The default takes half a megabyte.
const syncQueue = 4096

// StreamAccount is a NATS account with JetStream, which holds one stream of a Grove account and its consumers. It has the
// same name on all members. No client logs in to it: the accounts of its logins import from it.
type StreamAccount struct {
	ID        int64 // see sdk.Stream
	Name      string
	JetStream jetstream.JetStream // has the publisher's rights

	account *server.Account
}

// StreamAccountName returns the name of the NATS account that holds a stream.
func StreamAccountName(id int64) string { return jsapi.StreamAccountPrefix + strconv.FormatInt(id, 10) }

// StreamID is the reverse of StreamAccountName. It reports false for another account.
func StreamID(account string) (id int64, ok bool) {
	id, _ = strconv.ParseInt(strings.TrimPrefix(account, jsapi.StreamAccountPrefix), 10, 64) // the comparison finds an error
	return id, account == StreamAccountName(id)
}

// StoredStreamAccounts returns the IDs of the stream accounts that have a folder in the store of a server.
func StoredStreamAccounts(storeDir string) (ids []int64) {
	entries, _ := os.ReadDir(filepath.Join(storeDir, server.JetStreamStoreDir)) // a new server has no such folder
	for _, e := range entries {
		if id, ok := StreamID(e.Name()); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// StreamAccounts holds the stream accounts that a server knows. It can keep copies only of their streams. Many goroutines
// use it at once.
type StreamAccounts struct {
	server *Server

	// Moved says that no stream of an account is on its way from a standalone server, although the diversion is on.
	Moved atomic.Bool

	mu     sync.Mutex // guards the fields below; Server.Wake holds it, so that no stream account misses the start of JetStream
	open   map[int64]*StreamAccount
	opened int // since the start
}

// StreamAccounts returns the server's stream accounts.
func (s *Server) StreamAccounts() *StreamAccounts { return &s.streamAccounts }

// Open returns a stream account, and makes it known to the server if it is new.
func (h *StreamAccounts) Open(id int64) (*StreamAccount, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.server.life.Err(); err != nil {
		return nil, err
	}
	streamAccount := h.open[id]
	if streamAccount != nil && !streamAccount.account.IsExpired() {
		return streamAccount, nil
	}
	account := registerStreamAccount(h.server.NATS, id)
	if streamAccount != nil { // a route has registered the account at the same moment
		return streamAccount, nil
	}
	conn, err := h.server.ConnectAsPublisher(nats.Name(account.Name), nats.Timeout(loginTimeout), nats.MaxReconnects(-1),
		nats.SyncQueueLen(syncQueue), nats.ReconnectBufSize(-1),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			h.server.log.log.Debug("error of a connection to NATS", "stream", id, "error", err)
		}))
	if err != nil {
		return nil, fmt.Errorf("connect to the account of stream %d: %w", id, err)
	}
	registerStreamAccount(h.server.NATS, id) // a route that has registered the account first marks it as expired a moment later
	js, _ := jetstream.New(conn)             // fails only for a wrong option
	h.open[id] = &StreamAccount{ID: id, Name: account.Name, JetStream: js, account: account}
	h.opened++
	if h.opened > maxAccounts {
		h.server.outdate()
	}
	return h.open[id], nil
}

// OpenAll opens some stream accounts.
func (h *StreamAccounts) OpenAll(ids []int64) error {
	for _, id := range ids {
		if _, err := h.Open(id); err != nil {
			return err
		}
	}
	return nil
}

// All returns the open stream accounts, in the order of their IDs.
func (h *StreamAccounts) All() (all []*StreamAccount) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(h.open)) {
		all = append(all, h.open[id])
	}
	return all
}

// Close forgets an account that has ended, and deletes its directory. The server must have no copy of its stream.
func (h *StreamAccounts) Close(streamAccount *StreamAccount) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.open, streamAccount.ID)
	streamAccount.JetStream.Conn().Close()
	_ = streamAccount.account.DisableJetStream() // fails only if it is off
	return os.RemoveAll(filepath.Join(h.server.storeDir, server.JetStreamStoreDir, streamAccount.Name))
}

// AccountsWithStreams returns the names of the NATS accounts that can have streams, the shared one first.
func (s *Server) AccountsWithStreams() []string {
	names := []string{server.DEFAULT_GLOBAL_ACCOUNT}
	for _, account := range s.streamAccounts.All() {
		names = append(names, account.Name)
	}
	return names
}

// LocalStreams returns a server's copies of the streams of one NATS account.
func LocalStreams(s *server.Server, account string, options server.JSzOptions) ([]server.StreamDetail, error) {
	options.Account, options.Streams = account, true
	info, err := s.Jsz(&options)
	if err != nil {
		return nil, err
	}
	if info.Disabled {
		return nil, errors.New("JetStream is turned off")
	}
	for _, found := range info.AccountDetails { // for an unknown account, these are all others
		if found.Id == account {
			return found.Streams, nil
		}
	}
	return nil, nil
}

// The subjects that a login account shares with its stream account, besides the requests to JetStream.
var (
	ackSubjects       = []string{"$JS.ACK.>", "$JS.FC.>"}
	fromStreamAccount = []string{"_INBOX.>", PushPrefix + ".>", "$JS.EVENT.>"}
)

// ReachesLoginAccount reports whether the clients of an account's stream hear a push consumer that delivers to a subject.
func ReachesLoginAccount(subject string) bool {
	return slices.ContainsFunc(fromStreamAccount, func(filter string) bool { return server.SubjectMatchesFilter(subject, filter) })
}

// registerStreamAccount gives a server the NATS account of a stream. Only claims can revive an account that a route has
// registered.
func registerStreamAccount(s *server.Server, id int64) *server.Account {
	account, _ := s.LookupOrRegisterAccount(StreamAccountName(id))
	if account.JetStreamEnabled() && !account.IsExpired() {
		return account
	}
	claims := withJetStream(account)
	claims.Exports.Add(&jwt.Export{Subject: apiPrefix + ">", Type: jwt.Service, ResponseType: jwt.ResponseTypeStream})
	for _, subject := range ackSubjects {
		claims.Exports.Add(&jwt.Export{Subject: jwt.Subject(subject), Type: jwt.Service})
	}
	for _, subject := range fromStreamAccount {
		claims.Exports.Add(&jwt.Export{Subject: jwt.Subject(subject), Type: jwt.Stream})
	}
	s.UpdateAccountClaims(account, claims)
	return account
}

// registerBeforeStart gives stream accounts to a server that is about to start with JetStream, which opens only the streams
// of the accounts that it knows then.
func registerBeforeStart(s *server.Server, ids []int64) {
	for _, id := range ids {
		registerStreamAccount(s, id)
	}
	if len(ids) > 0 { // beside other accounts, the global one no longer gets JetStream by itself
		s.UpdateAccountClaims(s.GlobalAccount(), withJetStream(s.GlobalAccount()))
	}
}

// withJetStream returns claims that give an account JetStream without limits.
func withJetStream(account *server.Account) *jwt.AccountClaims {
	claims := jwt.NewAccountClaims(account.Name)
	claims.Limits.JetStreamLimits = jwt.JetStreamLimits{
		MemoryStorage: jwt.NoLimit, DiskStorage: jwt.NoLimit, Streams: jwt.NoLimit, Consumer: jwt.NoLimit,
	}
	return claims
}
