package embedded

import (
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// Subscriptions tells which changes the clients of a server subscribe to. Many goroutines use it at once.
//
// nats-server announces no subscription, and asking each account would take too long. So the accounts of logins import the
// subjects of changes from one account without clients. The monitoring of that account shows the interest of all.
// nats-server does not document that, so Version tries it once, and returns only errors if it does not work.
type Subscriptions struct {
	server   *Server
	subject  string
	exporter func() (*server.Account, error) // registers it at the first call
	verified func() error                    // runs verify at the first call

	updating sync.Mutex // is held while an account lacks its import, so that Version waits for the subscriptions of that moment
}

func newSubscriptions(s *Server, prefix string) *Subscriptions {
	all := &Subscriptions{server: s, subject: prefix + ".>"}
	all.exporter = sync.OnceValues(func() (*server.Account, error) {
		account, _ := s.NATS.LookupOrRegisterAccount(all.exporterName())
		return account, account.AddStreamExport(all.subject, nil)
	})
	all.verified = sync.OnceValue(func() error {
		err := all.verify()
		if err != nil && s.NATS.Running() {
			s.log.log.Warn("each NATS login slows down all writes, because its subscriptions are unknown", "error", err)
		}
		return err
	})
	return all
}

var errHiddenSubscription = errors.New("the monitoring of nats-server does not show a subscription to an imported subject")

// verify returns an error unless the monitoring shows new subscriptions, before and after an account gets claims.
func (all *Subscriptions) verify() error {
	account, _ := all.server.NATS.LookupOrRegisterAccount(LoginAccountPrefix + all.server.NATS.ID() + "-probe")
	if err := all.track(account); err != nil {
		return err
	}
	conn, err := all.server.ConnectAsService(nats.Name(account.Name), nats.NoReconnect(), nats.Timeout(loginTimeout))
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := all.probe(conn, 1); err != nil {
		return err
	}
	all.updateClaims(account, jwt.NewAccountClaims(account.Name))
	return all.probe(conn, 2)
}

// probe subscribes on a connection that has the name of its account. It returns an error unless the version grows, and the
// account then has count subscriptions.
func (all *Subscriptions) probe(conn *nats.Conn, count int) error {
	before, _, err := all.readVersion()
	if err != nil {
		return err
	}
	if _, err := conn.SubscribeSync(all.subject); err != nil {
		return err
	}
	if err := conn.FlushTimeout(loginTimeout); err != nil {
		return err
	}
	after, _, err := all.readVersion()
	if err != nil {
		return err
	}
	subjects, err := all.List()
	if err == nil && (after <= before || !slices.Equal(subjects[conn.Opts.Name], slices.Repeat([]string{all.subject}, count))) {
		return errHiddenSubscription
	}
	return err
}

// Subscriptions returns the subscriptions of this server's clients to changes.
func (s *Server) Subscriptions() *Subscriptions { return s.subscriptions }

// exporterName returns a name that only this server uses, so the subscriptions at other members do not count.
func (all *Subscriptions) exporterName() string { return "grove-interest-" + all.server.NATS.ID() }

// track includes the subscriptions that the clients of an account make from now on. Call it once for an account.
func (all *Subscriptions) track(account *server.Account) error {
	exporter, err := all.exporter()
	if err != nil {
		return err
	}
	return account.AddStreamImport(exporter, all.subject, "")
}

// updateClaims replaces the claims of a tracked account, and keeps it tracked.
func (all *Subscriptions) updateClaims(account *server.Account, claims *jwt.AccountClaims) {
	claims.Imports.Add(&jwt.Import{Account: all.exporterName(), Subject: jwt.Subject(all.subject), Type: jwt.Stream})
	all.updating.Lock()
	defer all.updating.Unlock()
	all.server.NATS.UpdateAccountClaims(account, claims)
}

// Version returns a number that grows whenever a subscription begins or ends, and how many there are.
func (all *Subscriptions) Version() (version uint64, count int, err error) {
	if err := all.verified(); err != nil {
		return 0, 0, err
	}
	return all.readVersion()
}

func (all *Subscriptions) readVersion() (version uint64, count int, err error) {
	all.updating.Lock()
	defer all.updating.Unlock()
	return all.server.subscriptionsVersion(all.exporterName())
}

// subscriptionsVersion returns how many subscriptions of a NATS account have begun or ended, and how many there are.
func (s *Server) subscriptionsVersion(account string) (version uint64, count int, err error) {
	info, err := s.NATS.Accountz(&server.AccountzOptions{Account: account})
	if err != nil {
		return 0, 0, err
	}
	stats := info.Account.Sublist
	return stats.NumInserts + stats.NumRemoves, int(stats.NumSubs), nil
}

func (all *Subscriptions) details() (*server.Subsz, error) {
	return all.server.NATS.Subsz(&server.SubszOptions{Account: all.exporterName(), Subscriptions: true, Limit: math.MaxInt32})
}

// List returns the subjects of the subscriptions, by the name of their account.
func (all *Subscriptions) List() (map[string][]string, error) {
	list, err := all.details()
	if err != nil {
		return nil, err
	}
	subjects := map[string][]string{}
	for _, sub := range list.Subs {
		subjects[sub.Account] = append(subjects[sub.Account], sub.Subject)
	}
	return subjects, nil
}
