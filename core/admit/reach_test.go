package admit

import "testing"

// A rule for one folder of each team does not limit the deletes in their other folders.
func TestARuleReachesOnlyThePathsOfItsPattern(t *testing.T) {
	for _, test := range []struct {
		pattern, path string
		want          bool
	}{
		{"/teams/*/config/*", "/", true},
		{"/teams/*/config/*", "/teams/a", true},
		{"/teams/*/config/*", "/teams/a/config/b", true},
		{"/teams/*/config/*", "/teams/a/jobs", false},
		{"/teams/*/config/*", "/team", false},
		{"/teams/**/config", "/teams/a/jobs", true},
		{"/teams/a*/config", "/teams/ab/config", true},
	} {
		r := &active{Rule: &Rule{Paths: []string{test.pattern}}}
		if got := r.reaches(test.path); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
