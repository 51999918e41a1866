package main

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

// page returns the status and the text of a page of the admin port; 0 if the server does not answer.
func (s *serverProcess) page(path string) (status int, text string) {
	answer, err := s.http.Get("http://" + s.admin + path)
	if err != nil {
		return 0, ""
	}
	defer answer.Body.Close()
	body, _ := io.ReadAll(answer.Body) // a part of the text fails the caller's check
	return answer.StatusCode, string(body)
}

// count returns how often the process has printed a text.
func (b *logBuffer) count(text string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(b.text.String(), text)
}

// Two of three servers die. The third one says so in every place, and serves again when one of them returns.
func TestLossOfTheQuorumIsTold(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		const metric, line = `grove_trouble{state="no_quorum"} `, `level=ERROR msg="this server serves no clients" room=replica state=no_quorum`
		e := newEnsemble(t)
		last := e.leader()
		if _, _, err := connect(t, last.zookeeper).Exists("/"); err != nil {
			t.Fatal(err)
		}
		var dead *serverProcess
		for _, s := range e.servers {
			if s != last {
				dead = s
				e.kill(s)
			}
		}
		eventually(t, "the server logs the loss", func() bool { return last.log.count(line) > 0 })
		if status, text := last.page("/readyz"); status != http.StatusServiceUnavailable || !strings.Contains(text, "no quorum") {
			t.Errorf("/readyz answers %d, %q", status, text)
		}
		if _, text := last.page("/metrics"); !strings.Contains(text, metric+"1") {
			t.Errorf("the metrics lack %q", metric+"1")
		}
		if said, _, status := runGrove(t, "doctor", "--server", last.zookeeper); status != 4 || !strings.Contains(said, "no quorum") {
			t.Errorf("grove doctor ends with status %d:\n%s", status, said)
		}

		e.start(dead)
		e.leader()
		eventually(t, "the server logs the end", func() bool { return last.log.count("this server serves clients again") > 0 })
		if _, text := last.page("/metrics"); !strings.Contains(text, metric+"0") {
			t.Errorf("the metrics lack %q", metric+"0")
		}
	})
}
