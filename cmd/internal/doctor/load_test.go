package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestLoad(t *testing.T) {
	now := time.Now()
	for want, load := range map[string]Load{
		"n1 lacks CPU time: it waited for a CPU during 60 %": {Starved: 0.6},
		"n1 has refused new connections":                     {Refused: 7, LastRefused: now.Add(-time.Minute)},
		"":                                                   {Starved: 0.1, Refused: 7, LastRefused: now.Add(-recentCrowd)},
	} {
		var found Findings
		checkLoad(&found, &Probe{ID: "n1", Vitals: Vitals{Time: now, Load: load}})
		if got := fmt.Sprint(found); !strings.Contains(got, want) || want == "" && strings.Contains(got, "n1") {
			t.Errorf("found %s, want %q", got, want)
		}
	}
}
