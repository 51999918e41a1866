package auth

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/time/rate"

	"github.com/grove-coordination/grove/sdk"
)

func TestRefusalNamesAServiceAccount(t *testing.T) {
	var log strings.Builder
	g := &Guard{log: slog.New(slog.NewTextHandler(&log, nil)), logged: rate.NewLimiter(refusalsPerSecond, refusalBurst)}
	proved := []sdk.Identity{{Scheme: sdk.SchemeSASL, ID: "shop.web"}, {Scheme: sdk.SchemeCredential, ID: "shop.web/token-7.service"}}
	c := &Caller{guard: g, user: "shop.*", proved: proved, logged: newRefusalLimit()}
	c.LogRefusal(t.Context(), "Range", sdk.KeySpan{Start: "/secret"})
	if !strings.Contains(log.String(), " user=shop.web ") {
		t.Errorf("the log has %s", &log)
	}
}

func TestAFloodOfRefusalsLeavesTheLogToOtherClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		g := &Guard{log: slog.New(slog.NewTextHandler(&log, nil)), logged: rate.NewLimiter(refusalsPerSecond, refusalBurst)}
		newCaller := func(user string) *Caller { return &Caller{guard: g, user: user, logged: newRefusalLimit()} }
		refuse := func(c *Caller) {
			request := &pb.RangeRequest{Key: []byte("größe\n"), RangeEnd: []byte(strings.Repeat("z", 5000))}
			c.noteRefusal(t.Context(), "Range", request, rpctypes.ErrGRPCPermissionDenied)
		}
		expectLines := func(text string, want int) {
			t.Helper()
			if got := strings.Count(log.String(), text); got != want {
				t.Errorf("%d lines have %s, want %d:\n%s", got, text, want, &log)
			}
		}
		noisy := newCaller("noisy")
		for range 1000 {
			refuse(noisy)
		}
		refuse(newCaller("quiet"))
		expectLines("user=noisy", firstRefusals)
		expectLines("user=quiet", 1)
		expectLines(`key="größe\n" range_end=`+strings.Repeat("z", maxLoggedKey)+"…\n", firstRefusals+1)

		time.Sleep(refusalInterval)
		refuse(noisy)
		expectLines("user=noisy", firstRefusals+1)
		for range 1000 {
			refuse(newCaller("crowd"))
		}
		expectLines("user=crowd", refusalBurst-1)
	})
}
