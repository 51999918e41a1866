//go:build slow && unix

package plugin

import (
	"context"
	"testing"
)

// A script between the host and the plugin may keep the socket, or lose it. The plugin serves in each case.
func TestPluginTakesTheSocketOnlyIfItHasInheritedIt(t *testing.T) {
	for script, wantSocket := range map[string]bool{
		`exec "$@"`:             true,
		`exec "$@" 3</dev/null`: false,
		`unset ` + socketVariable + `; exec "$@"`: false, // as with a host of release 0.2.0
	} {
		c := command(t, "plugin", settings{Echo: 100})
		c.Path, c.Args = "/bin/sh", append([]string{"-c", script, "sh", c.Path}, c.Args...)
		client := New(c)
		ctx, stop := context.WithCancel(t.Context())
		served := make(chan error, 1)
		go func() { served <- client.Serve(ctx, &fakeCore{}) }()
		untilReady(t, client)
		client.mu.Lock()
		_, onSocket := client.border.link.packets.(*streamSocket)
		client.mu.Unlock()
		stop()
		if err := <-served; err != nil || onSocket != wantSocket {
			t.Errorf("%s: on the socket: %v; ended with %v", script, onSocket, err)
		}
	}
}
