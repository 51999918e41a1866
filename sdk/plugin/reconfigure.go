package plugin

import (
	"context"
	"sync"

	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// liveSettings holds the settings of a plugin, which can change while it runs.
type liveSettings struct {
	mu      sync.Mutex // guards the fields below, and is held while a process gets settings
	current []byte
	rpc     pluginpb.FrontendClient // of the process that has them; nil for none
}

func (l *liveSettings) get() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current
}

func (l *liveSettings) disconnect() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rpc = nil
}

// configureRunning gives the settings to the process that is going to serve.
func (c *Client) configureRunning(ctx context.Context, rpc pluginpb.FrontendClient) error {
	c.settings.mu.Lock()
	defer c.settings.mu.Unlock()
	err := c.configure(ctx, rpc, c.settings.current)
	if err == nil {
		c.settings.rpc = rpc
	}
	return err
}

// Reconfigure gives new settings to the running process, if there is one, and to all later ones. After an error the old
// settings stay. It is only for a frontend in Go with a method Reconfigure(settings []byte) error, which gets the settings
// while it serves.
func (c *Client) Reconfigure(ctx context.Context, settings []byte) error {
	c.settings.mu.Lock()
	defer c.settings.mu.Unlock()
	if c.settings.rpc != nil {
		if err := c.configure(ctx, c.settings.rpc, settings); err != nil {
			return err
		}
	}
	c.settings.current = settings
	return nil
}

// takeSettings is the plugin's end of Reconfigure: it passes on the first settings with Configure, and later ones with
// Reconfigure if the frontend has that method.
func (s *server) takeSettings(settings []byte) error {
	s.mu.Lock()
	again := s.configured
	s.configured = true
	s.mu.Unlock()
	if frontend, ok := s.frontend.(interface{ Reconfigure([]byte) error }); ok && again {
		return frontend.Reconfigure(settings)
	}
	return configure(s.frontend, settings)
}
