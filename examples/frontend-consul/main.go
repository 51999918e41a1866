// Command frontend-consul is a plugin that serves the keys, transactions, sessions and locks of Consul's HTTP API.
package main

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/plugin"
)

type frontend struct {
	Listen          string      `json:"listen"` // unless the member holds the port
	Root            sdk.KeyRoot `json:"root"`
	plugin.Listener `json:"-"`
	plugin.Watchdog `json:"-"`

	host    sdk.Host
	running context.Context // ends when the frontend must stop
	own     sdk.Nodes       // the frontend's own session
	records string          // the parent of the records of Consul sessions
	callers callers
	budget  *budget.Budget
}

func main() { plugin.Serve(&frontend{Listen: "127.0.0.1:8500", Root: "/consul"}) }

func (f *frontend) Name() string { return "consul" }

func (f *frontend) Configure(settings []byte) error {
	if err := plugin.DecodeSettings(settings, f); err != nil {
		return err
	}
	return sdk.ValidatePath(string(f.Root))
}

func (f *frontend) Serve(ctx context.Context, host sdk.Host) error {
	stop, err := f.start(ctx, host)
	if err != nil {
		return err
	}
	defer stop()
	return f.ListenAndServeHTTP(ctx, f.Listen, &http.Server{
		Handler: f, ReadHeaderTimeout: requestTimeout, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10,
	})
}

// start prepares the frontend for requests. The function stop ends its goroutines and closes its sessions.
func (f *frontend) start(ctx context.Context, host sdk.Host) (stop func(), err error) {
	status, err := host.Status(ctx)
	if err != nil {
		return nil, err
	} else if status.Frontend == "" {
		return nil, errors.New("the host does not tell the name of this frontend")
	}
	self := sdk.Identity{Scheme: sdk.SchemeFrontend, ID: status.Frontend}
	own := sdk.NewReopeningCaller(host, sdk.Login{Identities: []sdk.Identity{self}})
	f.own, f.records = sdk.NewNodes(own), sdk.FrontendsRoot+"/"+self.ID+"/sessions"
	ctx, cancel := context.WithCancel(ctx)
	f.host, f.running, f.budget = host, ctx, budget.New(maxMemory)
	f.callers.open = map[string]*sharedCaller{}

	var background sync.WaitGroup
	background.Go(func() { f.budget.Run(ctx) })
	background.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(time.Minute):
				f.callers.closeUnused(time.Minute)
				f.deleteEndedSessions(ctx)
			}
		}
	})
	return func() {
		cancel()
		background.Go(own.Close)
		f.callers.closeUnused(0)
		background.Wait()
	}, nil
}
