package doctor

import "testing"

func TestDifferentBuildsAreShownWithoutAWarning(t *testing.T) {
	member := func(id, build string) Probe {
		return Probe{ID: id, Vitals: Vitals{Frontends: []Frontend{{Name: "web", Build: build}, {Name: "redis", Build: "cc"}}}}.Redacted()
	}
	var found Findings
	noteMixedBuilds(&found, []Probe{member("n1", "0123456789abcdef"), member("n2", "bb"), member("n3", "bb"), member("n4", "")})
	expect(t, found, "ok frontends the members run different builds of the frontend web: 0123456789ab on n1; bb on n2, n3")
}
