//go:build slow

package subscribers

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

var (
	loginsFlag  = flag.Int("logins", 0, "print the rates of writes beside so many idle logins of the -teams, and beside a plain subscriber")
	membersFlag = flag.Int("members", 3, "the size of the cluster for -logins; a member takes 1,024 logins, with those of the teams")
	loadFlag    = flag.Duration("load", 10*time.Second, "how long each rate of -logins is measured")
)

// writerCounts has the numbers of writers for which rates are measured.
var writerCounts = []int{1, 8, 256}

// rate is the result of one load.
type rate struct {
	PerSecond  float64 `json:"per_second"`
	Operations int64
	Errors     map[string]int64
	processor  time.Duration // of one member for one write
}

// measureRate writes outside the spaces for the time of -load.
func (s *teams) measureRate(writers int) (r rate) {
	sessions := min(writers, 8)
	args := fmt.Sprintf("bench set --json --keys 100 --sessions %d --depth %d --duration %v --server %s",
		sessions, writers/sessions, *loadFlag, strings.Join(s.addresses(clientsOf), ","))
	_, before := s.use()
	out, err := exec.Command(s.grove, strings.Fields(args)...).Output()
	must(s.t, err)
	_, after := s.use()
	must(s.t, json.Unmarshal(out, &r))
	if r.Operations == 0 || len(r.Errors) > 0 {
		s.t.Fatalf("the load has failed: %s", out)
	}
	r.processor = (after - before) / time.Duration(r.Operations)
	return r
}

// printRates measures the rates, and prints them beside those without NATS clients. It returns the number of writes.
func (s *teams) printRates(beside string, alone []rate) (writes int64) {
	for i, writers := range writerCounts {
		r := s.measureRate(writers)
		writes += r.Operations
		s.t.Logf("%3d writers beside %s: %.2f of the rate (%.0f of %.0f a second); a member needs %v for a write instead of %v",
			writers, beside, r.PerSecond/alone[i].PerSecond, r.PerSecond, alone[i].PerSecond, r.processor, alone[i].processor)
	}
	return writes
}

// newToken returns a new token of an account.
func (s *teams) newToken(account string, limit *access.Limit) (token string) {
	s.asSuper(func(ctx context.Context) error {
		r := access.Request{Do: access.AddToken, Name: account, Limit: limit}
		token, r.TokenHash = access.NewToken()
		_, err := access.Do(ctx, s.session, r)
		return err
	})
	return token
}

// logIn connects to NATS until the test ends.
func (s *teams) logIn(token string) (conn *nats.Conn) {
	until(s.t, func() (err error) {
		conn, err = nats.Connect(strings.Join(s.addresses(natsOf), ","), nats.Token(token), nats.NoReconnect())
		return err
	})
	s.t.Cleanup(conn.Close)
	return conn
}

// addIdleLogins adds logins to the teams. Half of them are limited to their space, and half of both kinds subscribe to it.
func (s *teams) addIdleLogins(count int) (conns []*nats.Conn) {
	var tokens []string // come first, because each new one makes the members check all logins
	for i := range count {
		name := s.all[i%len(s.all)].name
		var limit *access.Limit
		if i%2 == 0 {
			limit = &access.Limit{Grants: []access.Grant{{Path: "/" + name, Perms: access.Perms(sdk.PermRead)}}}
		}
		tokens = append(tokens, s.newToken(name, limit))
	}
	for i, token := range tokens {
		conns = append(conns, s.logIn(token))
		if i%4 < 2 {
			_, err := conns[i].SubscribeSync("grove.*." + s.all[i%len(s.all)].name + ".>")
			must(s.t, err)
		}
	}
	return conns
}

// printRatesBesideSubscriber measures the rates while an account hears all changes.
func (s *teams) printRatesBesideSubscriber(alone []rate) {
	s.command("user", "add", "listener", "--password", "secret")
	conn := s.logIn(s.newToken("listener", nil))
	defer conn.Close()
	sub, err := conn.Subscribe("grove.changed.>", func(*nats.Msg) {})
	must(s.t, err)
	must(s.t, conn.Flush())
	writes := s.printRates("a plain subscriber of all changes", alone)
	until(s.t, func() error {
		heard, _ := sub.Delivered() // is negative after an error
		if heard < writes {
			return fmt.Errorf("the subscriber has heard %d of %d changes", heard, writes)
		}
		return nil
	})
}

// printRatesBesideSecondCluster loads this cluster and a new one without NATS clients in turn. The idle streams take
// processor time from both, so the ratio shows only what they add to each write.
func (s *teams) printRatesBesideSecondCluster() {
	const rounds = 3
	second := newTeams(s.t, len(s.members))
	second.command("bench", "set", "--depth", "32", "--duration", loadFlag.String())
	for _, writers := range writerCounts {
		var with, without float64
		for range rounds {
			with += s.measureRate(writers).PerSecond / rounds
			without += second.measureRate(writers).PerSecond / rounds
		}
		s.t.Logf("%3d writers: %.2f of the rate of a second cluster (%.0f of %.0f a second)", writers, with/without, with, without)
	}
}

// measureRates compares the rates of writes beside NATS clients with those of the same cluster before its first client.
func measureRates(t *testing.T) {
	s := newTeams(t, *membersFlag)
	s.command("bench", "set", "--depth", "32", "--duration", loadFlag.String()) // so all measurements follow a load
	var alone []rate
	for _, writers := range writerCounts {
		alone = append(alone, s.measureRate(writers))
	}
	s.printRatesBesideSubscriber(alone)
	s.addTeams(max(*teamsFlag, 1))
	s.printRates(fmt.Sprint(len(s.all), " teams"), alone)
	conns := s.addIdleLogins(*loginsFlag)
	s.step("idle logins", func() {})
	s.printRates(fmt.Sprint(len(s.all), " teams and ", len(conns), " idle logins"), alone)
	s.printRatesBesideSecondCluster()
	for _, conn := range conns {
		must(t, conn.Flush()) // it has stayed connected
	}
}
