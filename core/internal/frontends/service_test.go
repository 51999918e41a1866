package frontends

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/core/internal/control"
)

// A reload names a member of release 0.2.0 and one that hangs, sends them nothing but a list, and goes on to the next.
func TestMembersThatCannotBeAskedAreNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newer := &Service{Local: func(control.FrontendRequest) control.MemberFrontends {
			return control.MemberFrontends{Added: []string{"lines"}}
		}}
		s := &Service{
			ID: "n1", Members: func() []string { return []string{"n1", "old", "paused", "n4"} },
			Ask: func(ctx context.Context, member string, request []byte) ([]byte, error) {
				switch {
				case member == "n4":
					return newer.Answer(request), nil
				case !strings.Contains(string(request), control.FrontendList):
					t.Errorf("%s got %s", member, request)
				case member == "paused":
					<-ctx.Done()
				}
				return nil, ctx.Err()
			},
		}
		reply := s.Handle(t.Context(), control.FrontendRequest{Do: control.FrontendReload})
		if want := "old: " + errOldRelease.Error() + "; paused: it does not answer within 5s"; reply.Error != want || len(reply.Members[3].Added) != 1 {
			t.Errorf("%+v, want %s", reply, want)
		}
	})
}
