package plugins

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

// The states of a plugin.
const (
	Starting  = "starting"   // its process is being started, or its frontend is not ready
	Running   = "running"    // it serves
	Waiting   = "waiting"    // it has ended and will be started again
	CrashLoop = "crash loop" // it does not run and has ended often lately; it is still started again
	Stopped   = "stopped"    // the supervisor has ended
)

// State is how a plugin is.
type State struct {
	Name      string `json:"name"`
	State     string `json:"state"`
	Where     string `json:"where,omitempty"` // while running: where it listens, as it says itself
	Restarts  int    `json:"restarts"`
	LastError string `json:"last_error,omitempty"` // what it ended with last, or why it is not ready
	Warning   string `json:"warning,omitempty"`    // see sdk.Warner and sdk.HealthChecker

	// CrashLoop says that the last five runs were each shorter than a minute. It is set also while the plugin serves between
	// two crashes, until a run has lasted a minute.
	CrashLoop bool `json:"crash_loop,omitempty"`

	Trusted    bool   `json:"trusted,omitempty"`    // its entry turns the sandbox off
	Unconfined string `json:"unconfined,omitempty"` // why it runs without a complete sandbox, although it is not trusted

	Usage *plugin.Usage `json:"usage,omitempty"` // nil for a frontend that does not count
}

// Status tells how the plugins are, in the order of their specs.
func (s *Supervisor) Status() []State {
	plugins := s.list()
	states := make([]State, len(plugins))
	for i, p := range plugins {
		states[i] = p.state()
	}
	return states
}

func (p *supervised) state() State {
	p.mu.Lock()
	defer p.mu.Unlock()
	state := State{Name: p.spec.Name, Restarts: max(p.starts-1, 0), CrashLoop: p.loops()}
	state.Trusted, state.Unconfined = p.spec.Trusted, p.spec.unconfined()
	if p.last != nil {
		state.LastError = p.last.Error()
	}
	if user, ok := p.frontend.(interface{ Usage() plugin.Usage }); ok {
		usage := user.Usage()
		state.Usage = &usage
	}
	if warner, ok := p.frontend.(sdk.Warner); ok {
		state.Warning = p.secrets.hide(warner.Warning())
	}
	state.Warning = p.killed.addTo(state.Warning)
	where, notReady := p.ready()
	switch {
	case p.stopped:
		state.State = Stopped
	case p.running && notReady == nil:
		state.State, state.Where = Running, p.secrets.hide(where)
	case state.CrashLoop:
		state.State = CrashLoop
	case p.running:
		state.State = Starting
		state.LastError = p.secrets.hide(notReady.Error())
	case p.starts == 0: // its goroutine has not run yet
		state.State = Starting
	default:
		state.State = Waiting
	}
	return state
}

// ready asks a frontend that can say; any other is ready when it runs.
func ready(frontend sdk.Frontend) (where string, err error) {
	if readier, ok := frontend.(sdk.Readier); ok {
		return readier.Ready()
	}
	return "", nil
}
