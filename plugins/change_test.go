package plugins

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// checked is a script whose program or settings can be found wrong in advance.
type checked struct {
	*script
	file, settings error
}

func (c checked) CheckFile() error                    { return c.file }
func (c checked) CheckSettings(context.Context) error { return c.settings }

// replaced is a program whose file changes while it runs.
type replaced struct {
	checked
	file error
}

func (r *replaced) CheckFile() error { return r.file }

// entry returns a plugin whose spec differs by its command.
func entry(name, command string, frontend checked) *supervised {
	if frontend.script == nil {
		frontend.script = new(script)
	}
	return &supervised{spec: Spec{Name: name, Command: command}, frontend: frontend, log: quiet}
}

func TestReloadChangesAllOrNothing(t *testing.T) {
	watch(t, new(script), func(s *Supervisor, _ func()) {
		synctest.Wait()
		reload := func(want, states string, next ...*supervised) {
			t.Helper()
			changes, err := s.reload(next)
			if errors.Is(err, ErrNotStarted) != strings.Contains(want, "has not started") {
				t.Errorf("%v: only a failure after the trial must wrap ErrNotStarted", err)
			}
			var got []string
			for _, state := range s.Status() {
				got = append(got, fmt.Sprint(state.Name, " ", state.State, " ", state.Restarts))
			}
			if outcome := fmt.Sprint(changes, " ", err); !strings.Contains(outcome, want) || strings.Join(got, ", ") != states {
				t.Fatalf("%s: %q, want %s: %s", outcome, got, want, states)
			}
		}
		var good checked
		reload("{[a b] [] [script]} <nil>", "a running 0, b running 0", entry("a", "1", good), entry("b", "1", good))
		reload("{[] [b] []} <nil>", "a running 0, b running 1", entry("a", "1", good), entry("b", "2", good))

		reload("b: other checksum; nothing was changed", "a running 0, b running 1",
			entry("a", "2", good), entry("b", "3", checked{file: errors.New("other checksum")}))
		reload("b: unknown key; nothing was changed", "a running 0, b running 1", entry("b", "3", checked{settings: errors.New("unknown key")}))
		reload("b has not started: crashed; the old frontends run again", "a running 2, b running 4",
			entry("a", "2", good), entry("b", "3", checked{script: &script{lasts: []time.Duration{0}}}))
		reload("c has not started: it does not serve within 30s: not up", "a running 2, b running 4",
			entry("a", "1", good), entry("b", "2", good), entry("c", "1", checked{script: &script{lasts: []time.Duration{time.Minute}}}))

		reload("{[] [a] [b]} <nil>", "a running 3", entry("a", "2", checked{settings: errors.New("bind: address already in use")}))
		if err := s.Restart("a"); err != nil || s.Status()[0].Restarts != 4 {
			t.Errorf("restart: %v, %+v", err, s.Status())
		}
		pinned := entry("p", "1", good)
		pinned.spec.SHA256 = "sum"
		pinned.frontend = &replaced{checked: pinned.frontend.(checked)}
		reload("<nil>", "p running 0", pinned)
		pinned.frontend.(*replaced).file = errors.New("other checksum")
		reload("p could not start again: other checksum", "p running 0", pinned)
		if err := s.Restart("b"); !errors.Is(err, ErrUnknown) {
			t.Errorf("restart of a removed plugin: %v", err)
		}
	})
}

func TestLogHidesTheEnvironment(t *testing.T) {
	var text bytes.Buffer
	log := newSecrets([]string{"TOKEN=open\"sesame", "KEY=first line\nsecond line", "DEBUG=1"}).logger(slog.New(slog.NewTextHandler(&text, nil)))
	log.With("plugin", "a").Info("second line 1", "error", fmt.Errorf("bad token %q", `open"sesame`))
	if want := `msg="$KEY 1" plugin=a error="bad token \"$TOKEN\""`; !strings.Contains(text.String(), want) {
		t.Errorf("%s, want %s", &text, want)
	}
}
