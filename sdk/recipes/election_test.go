package recipes_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
	"github.com/grove-coordination/grove/sdk/clienttest"
	"github.com/grove-coordination/grove/sdk/recipes"
)

func TestElectionUnderFaults(t *testing.T) {
	rivals(t, &witness{most: 1, fence: true}, func(ctx context.Context, c *client.Client) (*recipes.Hold, error) {
		return (&recipes.Election{Client: c, Path: "/leader", Layout: recipes.CuratorLatch}).Campaign(ctx)
	})
}

func TestLeaders(t *testing.T) {
	live(t, func(t *testing.T, s *clienttest.Server) {
		candidate := func(host string) *recipes.Election {
			return &recipes.Election{Client: open(t, s, host), Path: "/leader", Data: []byte(host)}
		}
		a, b, observer := candidate("a"), candidate("b"), candidate("c")
		if _, there, err := observer.Leader(t.Context()); there || err != nil {
			t.Errorf("a leader before the election: %v", err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		seen := make(chan []string)
		go func() {
			var names []string
			for leader, err := range observer.Leaders(ctx) {
				if err != nil {
					if !errors.Is(err, context.Canceled) {
						t.Error(err)
					}
					break
				}
				names = append(names, string(leader.Data))
			}
			seen <- names
		}()
		wait(time.Second)
		done := errors.New("done")
		terms := 0
		first := make(chan error, 1)
		go func() { // loses the leadership once, while it keeps its session, and leads again after b
			first <- a.Lead(t.Context(), func(ctx context.Context, token int64) error {
				if terms++; terms == 2 {
					wait(time.Second) // the observer can miss a term that takes no time
					return done
				}
				<-ctx.Done()
				return ctx.Err()
			})
		}()
		wait(time.Second)
		leader, there, err := b.Leader(t.Context())
		if !there || err != nil || string(leader.Data) != "a" {
			t.Errorf("leader %q, %v", leader.Data, err)
		}
		second := got(func() (*recipes.Hold, error) {
			go func() {
				wait(time.Second)
				if err := observer.Client.Delete(t.Context(), leader.Node, sdk.AnyVersion); err != nil {
					t.Error(err)
				}
			}()
			return b.Campaign(t.Context())
		}())(t)
		wait(time.Second)
		must(t, second.Release(t.Context()))
		if err := <-first; !errors.Is(err, done) {
			t.Errorf("Lead returns %v", err)
		}
		wait(time.Second)
		cancel()
		if names := <-seen; !slices.Equal(names, []string{"a", "b", "a"}) {
			t.Errorf("leaders %v", names)
		}
	})
}
