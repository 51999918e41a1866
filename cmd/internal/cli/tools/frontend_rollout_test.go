package tools

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core"
)

func TestRestartStopsAtTheFirstFailure(t *testing.T) {
	for _, c := range []struct{ members, asked, failure string }{
		{"good lacking good", "good lacking good", ""},
		{"good bad last", "good bad", "bad: crashed; last: not restarted"},
		{"down good", "good", "down: unreachable"},
		{"lacking lacking", "lacking lacking", `lacking, lacking: no frontend has the name "web"`},
	} {
		var asked []string
		failures := map[string]string{"list down": "unreachable", "restart bad": "crashed"}
		send := func(r core.FrontendRequest) (reply core.FrontendReply, _ error) {
			ids := strings.Fields(c.members)
			if r.Do == "restart" {
				ids, asked = []string{r.Member}, append(asked, r.Member)
			}
			for _, id := range ids {
				reply.Members = append(reply.Members, core.MemberFrontends{Member: id, Error: failures[r.Do+" "+id], Lacks: id == "lacking"})
			}
			return reply, nil
		}
		reply, err := sendInTurn(core.FrontendRequest{Do: "restart", Name: "web"}, send)
		if err != nil || reply.Error != c.failure || strings.Join(asked, " ") != c.asked {
			t.Errorf("%+v: asked %q, and got %q, %v", c, asked, reply.Error, err)
		}
	}
}
