package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/internal/accounts"
	"github.com/grove-coordination/grove/sdk"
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

// Each of Ruby's tokens reads another path. Clusters without the key keep the limit of release 0.5.0.
func TestMemoryLimitsTheStreamsOfAUser(t *testing.T) {
	for key, want := range map[string]int{"true": 3, "false": access.MaxAccountStreams} {
		simulate(t, func(t *testing.T) {
			budget := MemoryBudget{Limit: 4 * limitPerBusyStream, Capacity: 4 << 20, Steady: 4 << 20}
			w := openTeamsOn(t, Config{ID: "n1", AccountStreams: key, Memory: func(int64) MemoryBudget { return budget }})
			var err error
			for i := 0; err == nil && i <= want; i++ {
				token, hash := access.NewToken()
				limit := &access.Limit{Grants: []access.Grant{{Path: fmt.Sprint("/apps/red/", i), Perms: access.Perms(sdk.PermRead)}}}
				w.do(access.Request{Do: access.AddToken, Name: "ruby", TokenHash: hash, Limit: limit})
				var who []sdk.Identity
				who, err = sdk.LogIn(t.Context(), w.node, sdk.Credentials{Secret: token})
				if err == nil {
					_, err = w.node.StreamOf(t.Context(), who, true)
				}
			}
			if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("ruby has %d streams", want)) {
				t.Errorf("with the key %s: %v", key, err)
			}
			w.do(access.Request{Do: access.SetStream, Name: "bill"})
		})
	}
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
