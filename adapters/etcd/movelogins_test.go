package etcd_test

import (
	"context"
	"testing"

	"github.com/grove-coordination/grove/adapters/etcd"
)

func TestAMoveWithOnlyTheLoginOfEtcdBringsTheLastWrite(t *testing.T) {
	withOpenRoot(t, func(t *testing.T, to shared) {
		from := serve(t, openNode(t), nil)
		theirs, ours := withUsers(t, from), newTeller(t, to.conn)
		theirs.must("app: put /app")
		file := snapshotWith(t, map[string]string{"root": "top", "app": "pass"})
		source := &tapped{ClientConnInterface: likeEtcd{from.conn, theirs.tokens["root"], file}, tap: func(_ string, request any) error {
			if isFencing(request) {
				theirs.must("app: put /app/a/late")
			}
			return nil
		}}
		atSwitch := func(context.Context) error {
			ours.expect("x: get /app", "user name is empty")
			return nil
		}
		options := etcd.CopyOptions{Users: true, Fence: true, Switch: atSwitch}
		copied, err := etcd.Copy(t.Context(), source, &loggingIn{ours, to.conn}, options)
		expectError(t, "the move", err, nil)
		expect(t, "the result", copied, etcd.Copied{Keys: 2, Revision: 3, Users: 2, Roles: 1, Logins: true, Fenced: true})
	})
}
