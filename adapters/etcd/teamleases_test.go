package etcd_test

import (
	"testing"

	"github.com/grove-coordination/grove/sdk/access"
)

func TestLostRoleSpoilsNoLeaseOfAnotherTeam(t *testing.T) {
	withLogins(t, func(t *testing.T, s shared, _ func(string) shared) {
		s.team("ann")
		s.team("bob")
		s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", Roles: []string{"bob.owner"}})
		users := newTeller(t, s.conn)
		users.must("ann: login secret", "ann: lease a", "ann: put /ann/k a", "ann: put /bob/k a", "ann: lease b", "ann: put /bob/lock b")
		s.manage(access.Request{Do: access.ChangeAccount, Name: "ann", RemoveRoles: []string{"bob.owner"}})
		users.expect("ann: get /bob/k", "permission denied")
		users.expect("ann: renew b", "permission denied")
		users.must("ann: renew a", "ann: put /ann/more a", "ann: lease-end a")
	})
}

func TestTeamSpoilsNoLeaseOfEtcdsUsers(t *testing.T) {
	withLogins(t, func(t *testing.T, s shared, connect func(string) shared) {
		users := withUsers(t, connect("listed").frontend)
		s.team("ann")
		users.must("ann: login secret", "app: lease a")
		users.expect("ann: put /ann/k a", "permission denied")
		users.must("app: put /app a", "app: renew a", "app: lease-end a")
	})
}
