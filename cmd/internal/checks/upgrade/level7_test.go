//go:build upgrade

package upgrade

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
	"github.com/grove-coordination/grove/sdk/client"
)

// spaceStreams gives accounts streams whose paths follow their roles.
const spaceStreams = "--nats.account_streams=spaces"

// level7 remembers what clients have stored with the features of levels 4 to 7. The check of what a transaction on keys reads
// stores nothing: the transactions of level 4 pass it at each member.
type level7 struct {
	level6
	token string // of the service account of the last round
}

const (
	// keptService is a service account that stays, and shares its limits with those of the rounds.
	keptService = "lab.kept"
	keptLease   = 700

	excludingRule = `{"paths": ["/lab/jobs/**"], "exclude": ["/lab/jobs/lock-*"], "format": "json", "cel": "new.retries < 5"}`
)

// writeLevel7 stores the first round at a server that runs the release.
func writeLevel7(s *server) *level7 {
	d := &level7{level6: *writeLevel6(s)}
	admin := s.dial(super)
	defer admin.Close()
	must(s.t, do(s.t, admin, put("/lab/jobs", `{"retries": 0}`, 0)))
	addService(s, keptService, keptLease)
	d.store(s, admin)
	return d
}

func (d *level7) service() string { return fmt.Sprint("lab.service", d.rounds) }

func (d *level7) serviceLease() int64 { return int64(keptLease + d.rounds) }

func (d *level7) reader() string { return fmt.Sprint("reader", d.rounds) }

// goOn checks that a server knows all that the clients have stored, and stores more.
func (d *level7) goOn(s *server) {
	admin, last := s.dial(super), *d
	defer admin.Close()
	d.level6.goOn(s)
	last.removeService(s, admin)
	last.removeReader(s, admin)
	removeExcludingRule(s, admin)
	d.store(s, admin)
}

// store adds a service account, an account whose stream follows its roles, and a rule that excludes paths.
func (d *level7) store(s *server, admin *client.Client) {
	t := s.t
	d.token = addService(s, d.service(), d.serviceLease())

	addAccount(t, admin, d.reader(), "lab.owner")
	reader := s.dial(loginOf(d.reader()))
	defer reader.Close()
	manage(t, reader, access.Request{Do: access.AddStream})
	checkStreamPaths(s, reader, "/lab")

	rule := sdk.Op{Kind: sdk.OpCreate, Path: "/grove/validators/jobs", Data: []byte(excludingRule), ACL: sdk.OpenACL()}
	must(t, do(t, admin, rule, sdk.CodeNodeExists))
	d.below.shop.listed = listAccess(t, admin)
}

// addService has the owner of the space add a service account, and returns a token of that account. The account takes a
// lease and a stream.
func addService(s *server, name string, lease int64) string {
	t, owner := s.t, s.dial(loginOf("lab"))
	defer owner.Close()
	password, err := access.HashPassword(name, passwordOf(name), true)
	must(t, err)
	manage(t, owner, access.Request{Do: access.AddAccount, Name: name, Service: true, Password: password, Roles: []string{"lab.owner"}}, sdk.CodeNodeExists)
	token, hash := access.NewToken()
	manage(t, owner, access.Request{Do: access.AddToken, Name: name, TokenHash: hash}, sdk.CodeNodeExists)

	service := s.dial(loginOf(name))
	defer service.Close()
	must(t, do(t, service, sdk.Op{Kind: sdk.OpGrantLease, Lease: lease, TTL: leaseTime.Milliseconds()}, sdk.CodeNodeExists))
	manage(t, service, access.Request{Do: access.AddStream})
	return token
}

// removeService checks the logins and the stream of the service account, and has the owner of the space remove the account.
// Its lease must end, and the lease of the other service account must stay.
func (d *level7) removeService(s *server, admin *client.Client) {
	t, owner := s.t, s.dial(loginOf("lab"))
	defer owner.Close()
	for _, login := range []client.Credential{loginOf(d.service()), account(d.token)} {
		service := s.dial(login)
		must(t, do(t, service, put("/lab/served", d.service(), 0)))
		checkStreamPaths(s, service, "/lab")
		_ = service.Close() // an election can hide the answer
	}
	must(t, do(t, admin, sdk.Op{Kind: sdk.OpGetLease, Lease: d.serviceLease()}))
	manage(t, owner, access.Request{Do: access.RemoveAccount, Name: d.service()}, sdk.CodeNoNode, sdk.CodeNoAuth)
	for lease, want := range map[int64]error{d.serviceLease(): sdk.CodeNoLease, keptLease: nil} {
		if err := do(t, admin, sdk.Op{Kind: sdk.OpGetLease, Lease: lease}); !errors.Is(err, want) {
			t.Errorf("%s: the lease %d after the removal of %s: %v, want %v", s.version.name, lease, d.service(), err, want)
		}
	}
}

// removeReader checks that a new role adds its space to the stream of the reader, and removes the account.
func (d *level7) removeReader(s *server, admin *client.Client) {
	manage(s.t, admin, access.Request{Do: access.ChangeAccount, Name: d.reader(), Roles: []string{"shop.reader"}})
	reader := s.dial(loginOf(d.reader()))
	checkStreamPaths(s, reader, "/lab", "/shop")
	_ = reader.Close() // an election can hide the answer
	manage(s.t, admin, access.Request{Do: access.RemoveAccount, Name: d.reader()}, sdk.CodeNoNode)
}

// checkStreamPaths checks the stream of a client's own account.
func checkStreamPaths(s *server, k *client.Client, want ...string) {
	s.t.Helper()
	streams := ownStreams(s.t, k)
	if len(streams) != 1 || !slices.Equal(streams[0].Paths, want) {
		s.t.Errorf("%s has the streams %+v, want one with the paths %v", s.version.name, streams, want)
	}
}

// removeExcludingRule checks that the rule skips only the excluded nodes, and removes the rule.
func removeExcludingRule(s *server, admin *client.Client) {
	t := s.t
	must(t, do(t, admin, put("/lab/jobs/lock-1", "no JSON", 0)))
	err := do(t, admin, put("/lab/jobs/nightly", "no JSON", 0))
	if !strings.Contains(fmt.Sprint(err), "refused by jobs") {
		t.Errorf("%s: the rule jobs gives %v for a node that it does not exclude, want a refusal", s.version.name, err)
	}
	must(t, do(t, admin, sdk.Op{Kind: sdk.OpDelete, Path: "/grove/validators/jobs", Version: sdk.AnyVersion}, sdk.CodeNoNode))
}
