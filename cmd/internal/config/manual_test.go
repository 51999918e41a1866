package config

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// namedKey matches a key in backquotes, or the beginning of several keys, as in `tls.peer_…`.
var namedKey = regexp.MustCompile("`([a-z]+\\.[a-z0-9_]*…?|frontends)`")

func configurationPage(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../../grove/manual/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// keysIn returns the keys that a text names, alone or by their beginning. It reports each name that fits no key.
func keysIn(t *testing.T, text string) (keys []string) {
	t.Helper()
	for _, found := range namedKey.FindAllStringSubmatch(text, -1) {
		start, several := strings.CutSuffix(found[1], "…")
		before := len(keys)
		for _, s := range settings {
			if s.key == start || several && strings.HasPrefix(s.key, start) {
				keys = append(keys, s.key)
			}
		}
		if len(keys) == before && start != "zoo.cfg" && start != "koanf.yaml" {
			t.Errorf("configuration.md names %s, which is no key", found[1])
		}
	}
	return keys
}

func TestManualConfigurationNamesOnlyRealKeys(t *testing.T) {
	if len(keysIn(t, configurationPage(t))) == 0 {
		t.Error("configuration.md names no key")
	}
}

// The page leaves most keys to the list of settings and to 'grove serve --help'.
func TestHelpExplainsEveryKey(t *testing.T) {
	for _, s := range settings {
		if s.usage == "" {
			t.Errorf("the help does not explain %s", s.key)
		}
	}
}

func TestManualConfigurationListsTheKeysOfAReload(t *testing.T) {
	_, part, _ := strings.Cut(configurationPage(t), "\n## Settings that need no restart\n")
	part, _, _ = strings.Cut(part, "\n## ")
	listed := keysIn(t, part)
	running := Default()
	running.TLS.PeerCertificate, running.Log.Audit = "peer.pem", "audit.log"
	for _, s := range settings {
		if got, want := slices.Contains(listed, s.key), running.canReload(s.key, &running); got != want {
			t.Errorf("%s: the page lists it: %t; a reload applies it: %t", s.key, got, want)
		}
	}
}
