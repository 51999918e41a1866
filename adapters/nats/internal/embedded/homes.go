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
)

// homePrefix starts the name of each NATS account that is a [Home]. The ID follows.
const homePrefix = "grove-home-"

// maxAccounts is the number of rooms, or of homes, after which a server restarts. Nats-server cannot remove an account.
// It differs between members, so that they do not restart together.
var maxAccounts = 8192 + rand.IntN(4096)

// syncQueue is how many answers wait for a publisher in a home. The default takes half a megabyte.
const syncQueue = 4096

// Home is a NATS account with JetStream, which holds one stream of a Grove account and its consumers. It has the same name
// on all members. No client logs in to it: the rooms of its logins import from it.
type Home struct {
	ID        int64 // see sdk.Stream
	Name      string
	JetStream jetstream.JetStream // has the publisher's rights

	account *server.Account
}

// HomeName returns the name of the NATS account of a home.
func HomeName(id int64) string { return homePrefix + strconv.FormatInt(id, 10) }

// HomeID is the reverse of HomeName. It reports false for another account.
func HomeID(account string) (id int64, ok bool) {
	id, _ = strconv.ParseInt(strings.TrimPrefix(account, homePrefix), 10, 64) // the comparison finds an error
	return id, account == HomeName(id)
}

// StoredHomes returns the IDs of the homes that have a folder in the store of a server.
func StoredHomes(storeDir string) (ids []int64) {
	entries, _ := os.ReadDir(filepath.Join(storeDir, server.JetStreamStoreDir)) // a new server has no such folder
	for _, e := range entries {
		if id, ok := HomeID(e.Name()); ok {
			ids = append(ids, id)
		}
	}
	return ids
}

// Homes holds the homes that a server knows. It can keep copies only of their streams. Many goroutines use it at once.
type Homes struct {
	server *Server

	// Moved says that no stream of an account is on its way from a standalone server, although the diversion is on.
	Moved atomic.Bool

	mu     sync.Mutex // guards the fields below; Server.Wake holds it, so that no home misses the start of JetStream
	open   map[int64]*Home
	opened int // since the start
}

// Homes returns the server's homes.
func (s *Server) Homes() *Homes { return &s.homes }

// Open returns a home, and makes it known to the server if it is new.
func (h *Homes) Open(id int64) (*Home, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if err := h.server.life.Err(); err != nil {
		return nil, err
	}
	home := h.open[id]
	if home != nil && !home.account.IsExpired() {
		return home, nil
	}
	account := registerHome(h.server.Server, id)
	if home != nil { // a route has registered the account at the same moment
		return home, nil
	}
	conn, err := h.server.ConnectAsPublisher(nats.Name(account.Name), nats.Timeout(loginTimeout), nats.MaxReconnects(-1),
		nats.SyncQueueLen(syncQueue), nats.ReconnectBufSize(-1),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			h.server.log.log.Debug("error of a connection to NATS", "stream", id, "error", err)
		}))
	if err != nil {
		return nil, fmt.Errorf("connect to the account of stream %d: %w", id, err)
	}
	registerHome(h.server.Server, id) // a route that has registered the account first marks it as expired a moment later
	js, _ := jetstream.New(conn)      // fails only for a wrong option
	h.open[id] = &Home{ID: id, Name: account.Name, JetStream: js, account: account}
	h.opened++
	if h.opened > maxAccounts {
		h.server.outdate()
	}
	return h.open[id], nil
}

// OpenAll opens some homes.
func (h *Homes) OpenAll(ids []int64) error {
	for _, id := range ids {
		if _, err := h.Open(id); err != nil {
			return err
		}
	}
	return nil
}

// All returns the open homes, in the order of their IDs.
func (h *Homes) All() (all []*Home) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(h.open)) {
		all = append(all, h.open[id])
	}
	return all
}

// Close forgets a home of whose stream the server has no copy.
func (h *Homes) Close(home *Home) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.open, home.ID)
	home.JetStream.Conn().Close()
	_ = home.account.DisableJetStream() // fails only if it is off
}

// StreamAccounts returns the names of the NATS accounts that can have streams, the shared one first.
func (s *Server) StreamAccounts() []string {
	names := []string{server.DEFAULT_GLOBAL_ACCOUNT}
	for _, home := range s.homes.All() {
		names = append(names, home.Name)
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

// The subjects that a room shares with its home, besides the requests to JetStream.
var (
	ackSubjects = []string{"$JS.ACK.>", "$JS.FC.>"}
	fromHome    = []string{"_INBOX.>", PushPrefix + ".>", "$JS.EVENT.>"}
)

// ReachesRoom reports whether the clients of a home hear a push consumer that delivers to a subject.
func ReachesRoom(subject string) bool {
	return slices.ContainsFunc(fromHome, func(filter string) bool { return server.SubjectMatchesFilter(subject, filter) })
}

// registerHome gives a server the account of a home. Only claims can revive an account that a route has registered.
func registerHome(s *server.Server, id int64) *server.Account {
	account, _ := s.LookupOrRegisterAccount(HomeName(id))
	if account.JetStreamEnabled() && !account.IsExpired() {
		return account
	}
	claims := withJetStream(account)
	claims.Exports.Add(&jwt.Export{Subject: apiPrefix + ">", Type: jwt.Service, ResponseType: jwt.ResponseTypeStream})
	for _, subject := range ackSubjects {
		claims.Exports.Add(&jwt.Export{Subject: jwt.Subject(subject), Type: jwt.Service})
	}
	for _, subject := range fromHome {
		claims.Exports.Add(&jwt.Export{Subject: jwt.Subject(subject), Type: jwt.Stream})
	}
	s.UpdateAccountClaims(account, claims)
	return account
}

// registerBeforeStart gives homes to a server that is about to start with JetStream, which opens only the streams of the
// accounts that it knows then.
func registerBeforeStart(s *server.Server, ids []int64) {
	for _, id := range ids {
		registerHome(s, id)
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
