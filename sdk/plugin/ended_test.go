//go:build !wasip1

package plugin_test

import (
	"context"
	"errors"
	"io"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/plugin"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestACallerSendsNoWriteWhoseContextHasEnded(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		near := clienttest.Start(t).Host()
		requests, toServer := io.Pipe()
		replies, toPlugin := io.Pipe()
		var serving sync.WaitGroup
		serving.Go(func() { _ = plugin.ServeHost(t.Context(), requests, toPlugin, near) }) // a call shows its error
		defer serving.Wait()
		defer toPlugin.Close()
		defer toServer.Close()
		far := plugin.ConnectHost(replies, toServer)
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		for _, host := range []sdk.Host{near, far} {
			session, err := host.Open(t.Context(), sdk.Login{})
			if err != nil {
				t.Fatal(err)
			}
			caller := sdk.NewCaller(session)
			for range 30 { // a select alone notices the end only half of the time
				_, err = caller.Do(ended, sdk.Op{Kind: sdk.OpCreate, Path: "/late", ACL: sdk.OpenACL()})
				if !errors.Is(err, sdk.ErrNotSent) || !errors.Is(err, context.Canceled) {
					t.Errorf("%T: the write may have been sent: %v", host, err)
					break
				}
			}
			_, err = caller.Do(t.Context(), sdk.Op{Kind: sdk.OpExists, Path: "/late"})
			if !errors.Is(err, sdk.CodeNoNode) {
				t.Errorf("%T: the write was applied: %v", host, err)
			}
			_ = caller.Close(t.Context())
		}
	})
}
