package core

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/sdk/access"
)

func TestMemoryLimitsTheNumberOfStreams(t *testing.T) {
	simulate(t, func(t *testing.T) {
		budget := MemoryBudget{Limit: 2 * limitPerStream, Capacity: 4 << 20, Steady: 4 << 20}
		w := openTeamsOn(t, Config{ID: "n1", Memory: func(int64) MemoryBudget { return budget }})
		for _, name := range []string{"ruby", "bill", "ruby"} {
			w.do(access.Request{Do: access.SetStream, Name: name})
		}
		if _, err := w.try(access.Request{Do: access.SetStream, Name: "nora", Paths: []string{"/a"}}); err == nil || !strings.Contains(err.Error(), "allows 2 streams") {
			t.Errorf("the third stream: %v", err)
		}
	})
}

func TestOnlyTheKeyGivesEveryLoginAStream(t *testing.T) {
	simulate(t, func(t *testing.T) {
		_, err := openTeamsOn(t, Config{ID: "n1"}).try(access.Request{Do: access.AddStream})
		if err == nil || !strings.Contains(err.Error(), "needs nats.account_streams") {
			t.Errorf("without the key: %v", err)
		}
	})
	upgraded := accounts.New() // it has no FirstLevel
	if givesStreamsToAll(&Config{AccountStreams: "auto"}, upgraded) || !givesStreamsToAll(&Config{AccountStreams: "true"}, upgraded) {
		t.Error("a cluster with older accounts must need the value true")
	}
}
