package clusterdir

import (
	"strings"
	"testing"
)

func TestWhichChangesNeedARestart(t *testing.T) {
	opts := create(t, "a", "b")
	copied := func(name, text string) Settings {
		return Settings{Copy: []string{writeFile(t, Options{Dir: t.TempDir()}, name, text)}}
	}
	for _, c := range []struct {
		settings    Settings
		patch, want string
	}{
		{Settings{}, "frontends: [{name: a, command: /bin/a}]", ""},
		{Settings{}, "frontends: null", ""},
		{Settings{Names: []string{"grove.example"}}, "log.level: debug", ""},
		{Settings{Only: "n2"}, "{log.level: warn, feed.max_age: 3h}", "feed.max_age"},
		{Settings{}, "log.audit: /var/log/a", "log.audit"},
		{Settings{}, "log.audit: /var/log/b", ""},
		{copied("ensemble", "a:b"), "sasl.ensemble_file: $CONFIG_DIR/ensemble", ""},
		{copied("ensemble", "a:c"), "{}", ""},
		{copied("secret", "a"), "nats.secret: $CONFIG_DIR/secret", "nats.secret"},
		{copied("secret", "b"), "{}", "secret"},
		{Settings{Encrypt: true}, "{}", "data.key_file"},
	} {
		change(t, opts, func(f *Folder) error {
			err := configure(c.settings, c.patch)(f)
			if got := strings.Join(f.NeedRestart(), " "); got != c.want {
				t.Errorf("%+v: a restart for %q", c, got)
			}
			return err
		})
	}
}
