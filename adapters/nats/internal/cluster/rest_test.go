package cluster

import (
	"testing"
	"testing/synctest"
	"time"
)

// Routes collide again and again while a cluster starts. No server forgets another one for that.
func TestOnlyALastingAbsenceCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a absence
		for second, look := range []struct{ absent, lasts bool }{
			{true, false}, {true, false}, {false, false}, {true, false}, {true, false}, {true, false}, {true, true}, {false, false},
		} {
			if got := a.lasts(look.absent); got != look.lasts {
				t.Errorf("in second %d the absence lasts: %v", second, got)
			}
			<-time.After(checkInterval)
		}
	})
}
