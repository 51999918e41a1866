package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestSurvey: every member tells which ones are down and which are behind, and by how much.
func TestSurvey(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startNodes(t, 5, func(cfg *Config) { cfg.Serves = cfg.ID + ":2181" })
		n1, n2, n5 := c.nodes[0], c.nodes[1], c.nodes[4]
		c.makeLeader(n1)
		n1.propose(t, "a")
		c.same()
		survey := func(n *testNode) string {
			var lines []string
			for _, s := range n.log.Survey(t.Context(), time.Second) {
				lines = append(lines, fmt.Sprint(s.ID, " ", s.Serves, " ", s.Behind, " ", s.Err))
			}
			slices.Sort(lines)
			return strings.Join(lines, "\n")
		}
		well := "n1 n1:2181 0 <nil>\nn2 n2:2181 0 <nil>\nn3 n3:2181 0 <nil>\nn4 n4:2181 0 <nil>\nn5 n5:2181 0 <nil>"
		if got := survey(n2); got != well {
			t.Errorf("got\n%s\nwant\n%s", got, well)
		}

		c.kill(n5)
		c.net.Cut("n1", "n3") // n3 gets nothing, and answers n2
		for i := range 3 {
			n1.propose(t, fmt.Sprint(i))
			pass(100 * time.Millisecond)
		}
		got := survey(n2)
		for _, want := range []string{"n2 n2:2181 0 <nil>", "n3 n3:2181 3 <nil>", "n5  0 "} {
			if !strings.Contains(got, want) {
				t.Errorf("got\n%s\nwithout %s", got, want)
			}
		}
		if got := survey(n1); !strings.Contains(got, "n3  0 no answer within 1s") {
			t.Errorf("the leader says\n%s", got)
		}
	})
}
