package plugins

import (
	"fmt"
	"os"
	"time"
)

// killWarningTime is how long the status of a plugin reports a kill.
const killWarningTime = time.Hour

// kill records the last time that the supervisor killed a plugin.
type kill struct {
	reason error
	at     time.Time
	run    int // the number of starts at that time
}

// Kill kills the plugin that has a process id, if there is such a plugin. The plugin starts again as after a crash. The log
// has the reason, and so has the plugin's warning, for an hour or until Restart.
func (s *Supervisor) Kill(pid int, reason string) {
	for _, p := range s.list() {
		if usage := p.state().Usage; pid > 0 && usage != nil && usage.PID == pid {
			if err := p.kill(pid, reason); err != nil {
				p.log.Warn("cannot kill the plugin", "plugin", p.spec.Name, "reason", reason, "error", err)
			}
		}
	}
}

func (p *supervised) kill(pid int, reason string) error {
	process, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	defer process.Release()
	p.mu.Lock() // noteEnd must see the reason
	defer p.mu.Unlock()
	if err := process.Kill(); err != nil {
		return err
	}
	p.killed = kill{fmt.Errorf("the member killed the process because %s", reason), time.Now(), p.starts}
	return nil
}

// cause returns why a run has ended: the reason for its kill, or else err.
func (k kill) cause(run int, err error) error {
	if k.reason != nil && k.run == run {
		return k.reason
	}
	return err
}

// addTo adds a recent kill to the plugin's own warning.
func (k kill) addTo(warning string) string {
	if k.reason == nil || time.Since(k.at) >= killWarningTime {
		return warning
	}
	if warning != "" {
		warning = "; " + warning
	}
	return fmt.Sprintf("at %s, %v%s", k.at.UTC().Format(time.RFC3339), k.reason, warning)
}
