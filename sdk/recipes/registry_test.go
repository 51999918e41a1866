package recipes_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
)

func TestUnhealthyInstancesAreNotShown(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		var sick, hung atomic.Bool
		var success atomic.Value // time of the last one
		registry := recipes.Registry{Client: open(t, s, "a"), Path: "/services", TTL: 9 * time.Second, Check: func(ctx context.Context) error {
			switch {
			case sick.Load():
				return errors.New("sick")
			case hung.Load():
				wait(time.Minute) // whatever ctx says
			default:
				success.Store(time.Now())
			}
			return nil
		}}
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		go func() {
			done <- registry.Announce(ctx, recipes.Instance{
				Service: "web", ID: "a1", Address: "10.0.0.1", Port: 80, Metadata: map[string]string{"zone": "1"},
			})
		}()
		observer := recipes.Registry{Client: open(t, s, "b"), Path: "/services"}
		shown := func(want int) {
			t.Helper()
			if all := got(observer.Instances(t.Context(), "web"))(t); len(all) != want {
				t.Errorf("instances %v, want %d", all, want)
			}
		}
		wait(time.Minute)
		all := got(observer.Instances(t.Context(), "web"))(t)
		if len(all) != 1 || all[0].Address != "10.0.0.1" || all[0].Port != 80 || all[0].Metadata["zone"] != "1" {
			t.Errorf("instances %v", all)
		}
		for _, trouble := range []*atomic.Bool{&sick, &hung} {
			trouble.Store(true)
			wait(time.Millisecond) // for a check that has just begun
			wait(time.Until(success.Load().(time.Time).Add(registry.TTL + time.Millisecond)))
			shown(0)
			trouble.Store(false)
			wait(time.Minute)
			shown(1)
		}
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Announce returns %v", err)
		}
		shown(0)
		if names := got(observer.Services(t.Context()))(t); strings.Join(names, " ") != "web" {
			t.Errorf("services %v", names)
		}
		wait(2 * time.Minute) // until the hanging checks have ended
	})
}

// An instance as Curator 5.4 writes it.
func TestInstancesOfCurator(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		c := open(t, s, "a")
		_, err := c.CreateParents(t.Context(), "/services/web/1", []byte(`{"name":"web","id":"1","address":"h","port":8080,"sslPort":null,`+
			`"payload":"a text","registrationTimeUTC":1700000000000,"serviceType":"DYNAMIC","uriSpec":null,"enabled":true}`),
			sdk.ModePersistent, nil)
		must(t, err)
		all := got((&recipes.Registry{Client: c, Path: "/services"}).Instances(t.Context(), "web"))(t)
		if len(all) != 1 || all[0].ID != "1" || all[0].Port != 8080 || all[0].Registered.UnixMilli() != 1700000000000 {
			t.Errorf("instances %v", all)
		}
	})
}
