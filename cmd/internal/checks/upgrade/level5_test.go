//go:build upgrade

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/history"
)

// level5 remembers what clients have stored with the features of levels 4 and 5. Each round checks what the one before has
// stored.
type level5 struct {
	below  level4
	team   teamKeys
	rounds int // calls of store
}

const (
	linkedAddress = "127.0.0.9"
	heldFor       = 10 * leaseTime

	// cappedRule needs the rights of its author, because its parameters are private.
	cappedRule = `{"paths": ["/capped"], "params": "/cap", "checks": [{"cel": "new.n <= params.n", "message": "over the cap"}]}`
)

// writeLevel5 stores the first round at a server that runs the release.
func writeLevel5(s *server) *level5 {
	d := &level5{below: *writeLevel4(s)}
	t, admin := s.t, s.dial(super)
	defer admin.Close()
	addAccount(t, admin, "team")
	manage(t, admin, access.Request{Do: access.ChangeAccount, Name: "team", Identities: []sdk.Identity{{Scheme: "ip", ID: linkedAddress}}})
	manage(t, admin, access.Request{Do: access.SetStream, Name: "team", Paths: []string{"/"}})
	addTeamSpace(t, admin, "team")
	must(t, do(t, admin, sdk.Op{Kind: sdk.OpCreate, Path: "/cap", Data: []byte(`{"n": 3}`), ACL: annsOwn}, sdk.CodeNodeExists))
	d.store(s, admin)
	return d
}

func addAccount(t *testing.T, admin *client.Client, name string, roles ...string) {
	password, err := access.HashPassword(name, passwordOf(name), true)
	must(t, err)
	manage(t, admin, access.Request{Do: access.AddAccount, Name: name, Password: password, Roles: roles}, sdk.CodeNodeExists)
}

func loginOf(name string) client.Credential { return account(name + ":" + passwordOf(name)) }

// author returns the account that has written the rule in the last round, and has asked for the lease.
func (d *level5) author() string { return fmt.Sprint("author", d.rounds) }

func (d *level5) lease() int64 { return int64(500 + d.rounds) }

// goOn checks that a server knows all that the clients have stored, and stores more.
func (d *level5) goOn(s *server) {
	admin := s.dial(super)
	defer admin.Close()
	d.below.goOn(s)
	d.team.check(s, admin)
	d.removeAuthor(s, admin)
	d.checkHistory(s, admin)
	checkLinkedAddress(s)
	d.store(s, admin)
}

// store has a new administrator write the rule and hold a lease beyond its time to live. It also writes history and keys.
func (d *level5) store(s *server, admin *client.Client) {
	t := s.t
	d.rounds++
	addAccount(t, admin, d.author(), "admin")
	author := s.dial(loginOf(d.author()))
	defer author.Close()
	rule := sdk.Op{Kind: sdk.OpCreate, Path: "/grove/validators/capped", Data: []byte(cappedRule), ACL: sdk.OpenACL()}
	must(t, do(t, author, rule, sdk.CodeNodeExists))
	must(t, do(t, author, sdk.Op{Kind: sdk.OpGrantLease, Lease: d.lease(), TTL: leaseTime.Milliseconds()}, sdk.CodeNodeExists))
	must(t, do(t, author, sdk.Op{Kind: sdk.OpSetLeaseEnd, Lease: d.lease(), TTL: heldFor.Milliseconds()}))
	d.writeHistory(s, admin)
	d.team.write(s, admin)
	d.below.shop.listed = listAccess(t, admin)
}

// removeAuthor removes the account of the last round. Its lease must end, and its rule must keep its rights.
func (d *level5) removeAuthor(s *server, admin *client.Client) {
	t, getLease := s.t, sdk.Op{Kind: sdk.OpGetLease, Lease: d.lease()}
	var lease sdk.Result
	must(t, answered(t, func() (err error) {
		lease, err = admin.Do(t.Context(), getLease)
		return err
	}))
	left := time.Until(time.UnixMilli(lease.Stat.Mtime + lease.Attributes.TTL))
	if (left - heldFor).Abs() > time.Hour {
		t.Errorf("%s: the held lease ends in %v, want about %v", s.version.name, left, heldFor)
	}
	manage(t, admin, access.Request{Do: access.RemoveAccount, Name: d.author()}, sdk.CodeNoNode)
	err := do(t, admin, getLease)
	if !errors.Is(err, sdk.CodeNoLease) {
		t.Errorf("%s: the lease of a removed account: %v, want %v", s.version.name, err, sdk.CodeNoLease)
	}
	must(t, do(t, admin, put("/capped", `{"n": 3}`, 0)))
	err = do(t, admin, put("/capped", `{"n": 4}`, 0))
	if !strings.Contains(fmt.Sprint(err), "over the cap") {
		t.Errorf("%s: the rule of a removed account gives %v, want its refusal", s.version.name, err)
	}
	must(t, do(t, admin, sdk.Op{Kind: sdk.OpDelete, Path: "/grove/validators/capped", Version: sdk.AnyVersion}, sdk.CodeNoNode))
}

// writeHistory writes with a login whose name is its secret. Then it lowers the policy, and waits until the server has
// trimmed the history.
func (d *level5) writeHistory(s *server, admin *client.Client) {
	t, k := s.t, s.dial(client.Credential{Scheme: "digest", Secret: []byte(secretWord)})
	defer k.Close()
	s.command(s.version, "history", "on", "/noted")
	for range 3 {
		must(t, do(t, k, put("/noted", fmt.Sprint(d.rounds), 0)))
	}
	s.command(s.version, "history", "on", "/noted", "--entries", "1")
	eventually(t, "the server trims the history", func() bool {
		changes, err := history.Changes(t.Context(), admin, "/noted")
		return err == nil && len(changes) == 1
	})
}

// checkHistory checks that the history has only the last change, and that it does not show the secret of its writer.
func (d *level5) checkHistory(s *server, admin *client.Client) {
	changes, err := history.Changes(s.t.Context(), admin, "/noted")
	must(s.t, err)
	if len(changes) != 1 || string(changes[0].Data) != fmt.Sprint(d.rounds) || strings.Contains(fmt.Sprint(changes[0].Who), secretWord) {
		s.t.Errorf("%s has the history %+v, want one change to %d without the secret", s.version.name, changes, d.rounds)
	}
}

// checkLinkedAddress checks that a client without a login reads the team's space from the linked address alone.
func checkLinkedAddress(s *server) {
	for from, want := range map[string]error{linkedAddress: nil, "127.0.0.1": sdk.CodeNoAuth} {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		k := s.dialWith(client.Config{Dial: dialer.DialContext})
		_, _, err := k.Get(s.t.Context(), "/etcd/team")
		if !errors.Is(err, want) {
			s.t.Errorf("%s: a read from %s: %v, want %v", s.version.name, from, err, want)
		}
		_ = k.Close() // an election can hide the answer
	}
}

// absentSession opens a session whose client cannot connect again before checkEnded. So the next program knows the user of
// the session only from the data. The caller removes that account first.
func absentSession(s *server, user string) (checkEnded func()) {
	t := s.t
	var absent atomic.Bool
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if absent.Load() {
			return nil, errors.New("the client is absent")
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	k := s.dialWith(client.Config{Auth: []client.Credential{loginOf(user)}, Dial: dial})
	must(t, do(t, k, sdk.Op{Kind: sdk.OpCreate, Path: "/" + user, Mode: sdk.ModeEphemeral, ACL: sdk.OpenACL()}, sdk.CodeNodeExists))
	absent.Store(true)
	return func() {
		absent.Store(false)
		admin := s.dial(super)
		defer admin.Close()
		eventually(t, "the session of a removed account ends", func() bool {
			_, exists, err := admin.Exists(t.Context(), "/"+user)
			return err == nil && !exists
		})
	}
}

// afterRestore checks the revision of a restored server, and forgets the earlier revisions, which a backup lacks.
func (d *level5) afterRestore(s *server) {
	revision := s.readAppKeys(0).revision
	if revision < 1e13 {
		s.t.Errorf("%s restores the revision %d, want one of 14 digits", s.version.name, revision)
	}
	d.below.keys.earlier, d.team.readable = nil, 0
}
