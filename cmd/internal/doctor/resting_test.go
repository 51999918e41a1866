package doctor

import "testing"

func TestAnOrdinaryAccountSeesThatNATSRests(t *testing.T) {
	p := Probe{Vitals: Vitals{Frontends: []Frontend{{Name: natsFrontend, Resting: true}}}}
	if !p.Redacted().Frontends[0].Resting {
		t.Error("the doctor would tell it that changes are published")
	}
}
