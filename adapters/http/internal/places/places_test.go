package places

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/adapters/internal/share"
)

func at(address string) share.Owner { return share.Owner{Address: address} }

// tryTake takes a place if the client gets one within a second.
func tryTake(p *Pool, address, login string) (release func()) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	release, _ = p.Take(ctx, at(address), login)
	return release
}

// TestShares: a login gets half of the places, its address two thirds, and nothing is left of requests that have ended.
func TestShares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(12, "requests")
		var held []func()
		takeAll := func(address string, login func(int) string) (n int) {
			for release := tryTake(p, address, login(n)); release != nil; release = tryTake(p, address, login(n)) {
				held, n = append(held, release), n+1
			}
			return n
		}
		same, invented := func(int) string { return "ann" }, func(i int) string { return fmt.Sprint(i) }
		if got := []int{takeAll("a", same), takeAll("a", invented), takeAll("b", same), takeAll("c", same)}; !slices.Equal(got, []int{6, 2, 2, 1}) {
			t.Errorf("the clients get %v places", got)
		}
		for _, release := range held {
			release()
			release()
		}
		if p.free != 12 || len(p.holders) != 0 || p.Wanted() {
			t.Errorf("%d are free, and %d shares are left", p.free, len(p.holders))
		}
	})
}

// TestTurns: addresses take turns, and so do the logins of one address.
func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(1, "requests")
		release, served := tryTake(p, "a", "ann"), make(chan string, 10)
		for _, client := range []string{"a/ann", "a/ann", "a/bob", "a/eve", "b/joe", "b/joe"} {
			go func() {
				release, _ := p.Take(t.Context(), at(client[:1]), client[2:])
				served <- client
				release()
			}()
			synctest.Wait()
		}
		release()
		for _, want := range []string{"b/joe", "a/bob", "b/joe", "a/eve", "a/ann", "a/ann"} {
			if got := <-served; got != want {
				t.Errorf("%s has the turn of %s", got, want)
			}
		}
	})
}

// TestWaitingBodies: the bodies that wait are limited for a client and for its address.
func TestWaitingBodies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(1, "requests")
		tryTake(p, "a", "ann")
		var got []int
		for _, client := range []string{"a/ann", "a/bob", "a/eve", "b/joe"} {
			waiting := make(chan struct{}, 10)
			for range cap(waiting) {
				go func() {
					_, _ = p.TakeFor(t.Context(), at(client[:1]), client[2:], 1<<20, func() { waiting <- struct{}{} })
				}()
			}
			synctest.Wait()
			got = append(got, len(waiting))
		}
		if !slices.Equal(got, []int{8, 8, 0, 8}) {
			t.Errorf("%v requests wait", got)
		}
	})
}

// A service with one token waits at half of the places, which is only three quarters of its user's share.
func TestReportNamesAUserWhoseOnlyLoginWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(12, "requests")
		for range 7 {
			go func() { _, _ = p.Take(t.Context(), share.Owner{User: "ann"}, "token") }()
		}
		synctest.Wait()
		if use := p.Report()["ann"]; !p.Wanted() || !use.NearLimit() {
			t.Errorf("ann has %+v", use)
		}
	})
}
