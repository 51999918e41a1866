package publisher

import "testing"

func TestOnlyTheVersionsThatSkipAGapAreRefused(t *testing.T) {
	for version, refused := range map[string]bool{
		"2.9.10": false, "2.10.25": false, "2.10.26": true, "2.10.29": true, "2.11.0": true, "2.11.9": true, "2.11.10": false,
		"2.12.0-RC.1": true, "2.12.0": true, "2.12.1": false, "2.14.0": false, "3.11.0": false, "": false,
	} {
		if err := CheckServerVersion(version); (err != nil) != refused {
			t.Errorf("%q: %v", version, err)
		}
	}
}
