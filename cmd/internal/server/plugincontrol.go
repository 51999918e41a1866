package server

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/plugins"
)

// pluginControl carries out operators' requests about this server's plugins. The core has checked the permission.
type pluginControl struct {
	supervisor *plugins.Supervisor
	readSpecs  atomic.Pointer[specReader] // nil while the server starts

	// turn makes a reload of the whole configuration, which holds it for writing, and operators' changes wait for each other.
	// The supervisor itself refuses a change while another one is under way.
	turn sync.RWMutex
}

// specReader reads the configuration again. The caller calls inForce when the supervisor has taken over the specs.
type specReader = func() (specs []plugins.Spec, inForce func(), err error)

// maxPluginText limits each text of a plugin in a reply, in bytes.
const maxPluginText = 1 << 10

// handle implements core.Config.Frontends.
func (c *pluginControl) handle(request core.FrontendRequest) (m core.MemberFrontends) {
	if request.Do != "list" {
		c.turn.RLock()
		defer c.turn.RUnlock()
	}
	var err error
	switch readSpecs := c.readSpecs.Load(); {
	case readSpecs == nil:
		err = errors.New("the server is starting")
	case request.Do == "list":
		m.Frontends = c.list()
	case request.Do == "restart":
		if err = c.supervisor.Restart(request.Name); errors.Is(err, plugins.ErrUnknown) {
			m.Lacks, err = true, nil
		}
	case request.Do == "reload":
		m, err = c.reload(*readSpecs)
		m.RolledBack = errors.Is(err, plugins.ErrNotStarted)
	}
	if err != nil {
		m.Error = shortLine(parse.OneLine(err))
	}
	return m
}

func (c *pluginControl) list() (list []core.FrontendState) {
	for _, s := range c.supervisor.Status() {
		state := core.FrontendState{
			Name: s.Name, State: s.State, CrashLoop: s.CrashLoop, Restarts: s.Restarts,
			Where: shortLine(s.Where), Warning: shortLine(s.Warning), LastError: shortLine(s.LastError),
		}
		if s.Usage != nil {
			state.PID, state.Since, state.Build = s.Usage.PID, s.Usage.Since, s.Usage.Build
		}
		list = append(list, state)
	}
	return list
}

func (c *pluginControl) reload(readSpecs specReader) (core.MemberFrontends, error) {
	specs, inForce, err := readSpecs()
	if err != nil {
		return core.MemberFrontends{}, fmt.Errorf("%w; nothing was changed", err)
	}
	changes, err := c.supervisor.Reload(specs)
	if err == nil || errors.Is(err, plugins.ErrInForce) {
		inForce()
	}
	return core.MemberFrontends{Added: changes.Added, Changed: changes.Changed, Removed: changes.Removed}, err
}

// shortLine returns a text as one line of about maxPluginText bytes at most.
func shortLine(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if len(text) > maxPluginText {
		return strings.ToValidUTF8(text[:maxPluginText], "") + "…"
	}
	return text
}
