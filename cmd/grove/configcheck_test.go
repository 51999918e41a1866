package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server"
)

// The check finds each kind of mistake, although the files and secrets of the settings do not exist yet.
func TestSettingsAreCheckedWithoutTheirFiles(t *testing.T) {
	const tls, url = "tls_cert: $CONFIG_DIR/none, tls_key: $CONFIG_DIR/none", "GROVE_NATS__URL=<unknown>"
	file := filepath.Join(t.TempDir(), "koanf.yaml")
	for _, test := range []struct{ settings, variable, want string }{
		{"nats: {" + tls + "}\nfrontends: [{name: a, command: $CONFIG_DIR/none}]", "", ""},
		{"nats: {replicas: 3}", url, ""},
		{"nats: {replicas: 3}", "", "nats.replicas"},
		{"nats: {body: jsno}", url, "nats.body"},
		{"session: {min_timeout: 1m}", url, "session.max_timeout"},
		{"log: {levle: debug}", "", "log.levle"},
		{"{}", "GROVE_NATS__ULR=<unknown>", "GROVE_NATS__ULR"},
		{"nats: {kinds: craeted, " + tls + "}", "", "craeted"},
		{"nats: {kv: a, jetstream: false, " + tls + "}", "", "nats.kv: needs jetstream"},
		{"nats: {replicated: true, jetstream: false}", "", "nats.replicated"},
		{"listen: {http: '0.0.0.0:2181'}", "", "listen.http: 0.0.0.0:2181 needs the same port as listen.zookeeper"},
		{"frontends: [{name: a, command: a, listen: '127.0.0.1:4222'}]", "", "the same port as nats.listen"},
		{"listen: {http: '127.0.0.2:2181', admin: ':4222'}\nnats: {enabled: false}", "", ""},
		{"listen: {admin: ':4768'}", "", ""},
		{"nats: {writes: app}", "", "nats.writes"},
		{"frontends: [{name: a, command: a, env: {PLUGIN_A: b}}]", "", "PLUGIN_A"},
	} {
		if err := os.WriteFile(file, []byte(test.settings), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := config.Verify(file, strings.Fields(test.variable), func(c config.Config) error { return server.CheckValues(t.Context(), c) })
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s %s: got %v, want %q", test.settings, test.variable, err, test.want)
		}
	}
}
