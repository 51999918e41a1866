package frontends

import (
	"cmp"
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/grove-coordination/grove/core/admin/control"
	"github.com/grove-coordination/grove/core/replica/question"
)

type callFunc func(ctx context.Context, member string, body []byte) ([]byte, error)

func (f callFunc) Call(ctx context.Context, member string, _ question.Name, body []byte) ([]byte, error) {
	return f(ctx, member, body)
}

// A reload names a member that dies and one that hangs, sends them nothing but a list, and goes on to the next.
func TestMembersThatCannotBeAskedAreNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newer := &Service{Local: func(control.FrontendRequest) control.MemberFrontends {
			return control.MemberFrontends{Added: []string{"lines"}}
		}}
		s := &Service{
			ID: "n1", Members: func() []string { return []string{"n1", "dying", "paused", "n4"} },
			Peers: callFunc(func(ctx context.Context, member string, request []byte) ([]byte, error) {
				switch {
				case member == "n4":
					return newer.Answer(ctx, request)
				case !strings.Contains(string(request), control.FrontendList):
					t.Errorf("%s got %s", member, request)
				case member == "paused":
					<-ctx.Done()
				}
				return nil, cmp.Or(ctx.Err(), io.EOF)
			}),
		}
		reply := s.Handle(t.Context(), control.FrontendRequest{Do: control.FrontendReload})
		if want := "dying: it closed the connection before it had finished; paused: it does not answer within 5s"; reply.Error != want || len(reply.Members[3].Added) != 1 {
			t.Errorf("%+v, want %s", reply, want)
		}
	})
}

// The name of each member says how a change ends there.
func TestChangeStopsBeforeItHarmsASecondMember(t *testing.T) {
	for _, c := range []struct{ do, members, changed, failure string }{
		{"restart", "n1 lacks n3", "lacks n3", ""},
		{"restart", "n1 rejects n3", "rejects", "rejects: no; n3: skipped after the failure on rejects"},
		{"restart", "n1 starts n3", "n3", "starts: wait"},
		{"reload", "n1 rejects n3", "rejects n3", "rejects: no"},
		{"reload", "n1 crashes n3", "crashes", "crashes: gone; n3: skipped after the failure on crashes"},
	} {
		answers := map[string]string{
			"lacks": `{"lacks":true}`, "rejects": `{"error":"no"}`, "crashes": `{"error":"gone","rolled_back":true}`, "n3": "{}",
		}
		var changed []string
		s := &Service{
			ID: "n1", Members: func() []string { return strings.Fields(c.members) },
			Local: func(control.FrontendRequest) control.MemberFrontends { return control.MemberFrontends{} },
			Peers: callFunc(func(_ context.Context, member string, request []byte) ([]byte, error) {
				switch {
				case !strings.Contains(string(request), control.FrontendList):
					changed = append(changed, member)
					return []byte(answers[member]), nil
				case member == "starts":
					return []byte(`{"error":"wait"}`), nil
				}
				return []byte("{}"), nil
			}),
		}
		if reply := s.Handle(t.Context(), control.FrontendRequest{Do: c.do}); reply.Error != c.failure || strings.Join(changed, " ") != c.changed {
			t.Errorf("%+v: changed %q, and got %q", c, changed, reply.Error)
		}
	}
}
