package conform

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

func TestProgramGetsTheNameAndGrantsOfItsEntry(t *testing.T) {
	use := func(ctx context.Context, tried *trial) error {
		host := tried.witness
		if status, err := host.Status(ctx); status.Frontend != "door" {
			t.Errorf("the name is %q, %v", status.Frontend, err)
		}
		who, login := host.LogIn(ctx, sdk.Credentials{User: testUser, Secret: testPassword})
		session := sdk.NewReopeningCaller(host, sdk.Login{Identities: who})
		defer session.Close()
		if _, err := sdk.NewNodes(session).Put(ctx, "/other", nil); !errors.Is(err, sdk.CodeNoAuth) {
			t.Errorf("a write outside the grants: %v", err)
		}
		_, root := host.KeyStatus(ctx, "/kv")
		reply, admin := session.Do(ctx, sdk.Op{Kind: sdk.OpReconfig, Members: new(access.Request{Do: access.AddRole, Name: "ops"}.Reshape())})
		if strings.Contains(string(reply.Data), `"error"`) {
			t.Errorf("an administrator gets %s", reply.Data)
		}
		return errors.Join(login, root, admin)
	}
	subject := Subject{Entry: Entry{Name: "door", Grant: []string{"keys:/kv", "reconfig"}}}
	if good, err := runChecks(t.Context(), subject, []step{{do: use}}, func(r Result) { t.Log(r.Reason) }); !good {
		t.Errorf("the check has failed: %v", err)
	}
}
