package server

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// The warning lists the members, and appears only for names that Java clients cannot read.
func TestNamesThatJavaCannotRead(t *testing.T) {
	for names, warned := range map[string]bool{
		"n1": false, "alpha": true, "grove-0 grove-1": false, "n1 beta": true, "a1 b1": true, "7 8": false, "node01 node1": true,
	} {
		cfg := config.Config{NodeID: strings.Fields(names)[0]}
		for i, name := range strings.Fields(names) {
			if strings.Contains(names, " ") {
				cfg.Members = append(cfg.Members, config.Member{ID: name, Addr: "10.0.0." + string(rune('1'+i)) + ":2888"})
			}
		}
		var logged bytes.Buffer
		warnAboutNames(&cfg, slog.New(slog.NewTextHandler(&logged, nil)))
		if got := strings.Contains(logged.String(), names); got != warned || (logged.Len() > 0) != warned {
			t.Errorf("%s: logged %q", names, &logged)
		}
	}
}
