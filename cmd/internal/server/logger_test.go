package server

import (
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

func TestLogger(t *testing.T) {
	var text, object strings.Builder
	log := newLogger(config.Log{Level: "warn", Format: "text"}, new(slog.LevelVar), &text)
	log.Info("quiet")
	log.Warn("loud", "room", "core")
	if got := text.String(); !strings.Contains(got, "level=WARN msg=loud room=core") || strings.Contains(got, "quiet") {
		t.Errorf("text: %q", got)
	}
	newLogger(config.Log{Level: "debug", Format: "json"}, new(slog.LevelVar), &object).Debug("all")
	var message struct{ Level, Msg string }
	if err := json.Unmarshal([]byte(object.String()), &message); err != nil || message.Level != "DEBUG" || message.Msg != "all" {
		t.Errorf("json: %q, %v", object.String(), err)
	}
}
