//go:build unix

package plugins

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

// neverReady is a frontend that gets its socket, and crashes after a time without having served.
type neverReady struct {
	port  *port
	lasts time.Duration
}

func (neverReady) Name() string           { return "a" }
func (neverReady) Ready() (string, error) { return "", errors.New("not up") }

func (f neverReady) Serve(ctx context.Context, _ sdk.Host) error {
	_, err := f.port.open("127.0.0.1:0")
	select {
	case <-time.After(f.lasts):
	case <-ctx.Done():
	}
	return errors.Join(errors.New("crashed"), err)
}

func TestPortOfAFailingPluginCloses(t *testing.T) {
	for name, c := range map[string]struct {
		lasts, after time.Duration
		open         bool
		why          string
	}{
		"four crashes": {0, time.Second, true, "crashed"},
		"crash loop":   {0, 2 * time.Second, false, "crashed"},
		"never ready":  {time.Hour, readyTimeout + firstPause/2, false, "within 30s: not up"},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &supervised{spec: Spec{Name: "a", Listen: "127.0.0.1:0"}, log: quiet}
			p.frontend = neverReady{&p.port, c.lasts}
			defer p.port.close()
			p.start(t.Context(), sdk.UnimplementedHost{})
			<-time.After(c.after)
			p.halt()
			if open := p.port.socket != nil; open != c.open || !strings.Contains(p.state().LastError, c.why) {
				t.Errorf("%s: open is %v, %+v", name, open, p.state())
			}
		})
	}
}

func TestPortClosesDuringALongPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := new(supervised)
		if _, err := p.port.open("127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
		p.holdPort(func() { <-time.After(portHoldTime + time.Second) })
		if p.port.socket != nil {
			t.Error("the port is open")
		}
	})
}

// elsewhere is a frontend that serves at its own address, and is slow to stop.
type elsewhere struct{}

func (elsewhere) Name() string           { return "a" }
func (elsewhere) Ready() (string, error) { return "127.0.0.1:1", nil }

func (elsewhere) Serve(ctx context.Context, _ sdk.Host) error {
	<-ctx.Done()
	<-time.After(2 * trialTime)
	return nil
}

func TestPluginThatIgnoresItsPortFailsItsTrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &supervised{spec: Spec{Name: "a", Listen: "127.0.0.1:0"}, frontend: elsewhere{}, log: quiet}
		p.start(t.Context(), sdk.UnimplementedHost{})
		defer p.halt()
		if err := p.await(t.Context()); err == nil || !strings.Contains(err.Error(), "or remove listen") {
			t.Errorf("got %v, want the advice about listen", err)
		}
	})
}
