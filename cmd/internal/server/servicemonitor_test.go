package server

import (
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

func TestServiceAccountIsNoMonitor(t *testing.T) {
	name := sdk.Identity{Scheme: sdk.SchemeSASL, ID: "shop.metrics"}
	for credential, want := range map[string]bool{"shop.metrics/password-1": true, "shop.metrics/password-1.service": false} {
		who := []sdk.Identity{name, {Scheme: sdk.SchemeCredential, ID: credential}}
		if got := isMonitor([]sdk.Identity{name}, who); got != want {
			t.Errorf("%s is a monitor: %v", credential, got)
		}
	}
}
