package recipes

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
)

// Whenever an outage begins, a job gets no SIGTERM for four tenths of the session timeout.
func TestProbeLetsAJobSurviveAShortOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := client.Dial(t.Context(), clienttest.Start(t).Config("a"))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		hold, err := (&recipes.Lock{Client: c, Path: "/l"}).Acquire(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		timeout := c.SessionTimeout()
		go probe(c, hold, timeout/probeDivisor)
		for range 100 {
			time.Sleep(timeout / 77)
			if calm := hold.Remaining() - timeout/marginDivisor - timeout/noticeDivisor; calm < timeout*4/10 {
				t.Fatalf("SIGTERM would come after %v", calm)
			}
		}
	})
}
