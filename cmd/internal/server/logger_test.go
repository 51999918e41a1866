package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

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

// The notice about dropped lines has the format of the log, and appears at every level.
func TestNoticeOfDroppedLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, pipe := io.Pipe()
		out := spoolLog(config.Log{Level: "error", Format: "json"}, pipe)
		defer out.Close()
		defer reader.Close()
		for range 3 {
			fmt.Fprintf(out, "{%s}\n", strings.Repeat(" ", 1<<20))
			synctest.Wait()
		}
		var line struct {
			Level, Msg string
			Count      int
		}
		lines := json.NewDecoder(reader)
		if err := errors.Join(lines.Decode(&line), lines.Decode(&line)); err != nil || line.Count != 1 || !strings.Contains(line.Msg, "dropped") {
			t.Errorf("the second line is %+v: %v", line, err)
		}
	})
}
