package config

import (
	"regexp"
	"slices"
	"testing"
)

// A rescue moves away the files that Files omits, so a new setting for a file must appear there.
func TestFilesHasEverySettingForAFile(t *testing.T) {
	namesFile := regexp.MustCompile(`[._](file|certificate|cert|key|keytab|ca|credentials|key_command)$`)
	for _, s := range settings {
		if !namesFile.MatchString(s.key) {
			continue
		}
		c := Default()
		if err := s.set(&c, "/data/needed"); err != nil || !slices.Contains(c.Files(), "/data/needed") {
			t.Errorf("Files lacks %s; error: %v", s.key, err)
		}
	}
}
