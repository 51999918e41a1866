package http_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// TestPasswordOpens: whoami lists nodes only for the right password, also where every client can read them.
func TestPasswordOpens(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		for path, perms := range map[string][2]string{"/own": {"cdrwa", ""}, "/reads": {"r", ""}, "/shown": {"cdrwa", "r"}, "/open": {"cdrwa", "ra"}} {
			a.as("ann", "right").ask("POST", "/v1/node", fmt.Sprintf(
				`{"path":%q,"acl":[{"perms":%q,"scheme":"auth","id":""},{"perms":%q,"scheme":"world","id":"anyone"}]}`, path, perms[0], perms[1]), nil)
		}
		a.as("ann", "right").ask("POST", "/v1/node", `{"path":"/own/deep",`+ownACL+`}`, nil)
		for _, test := range [][3]string{
			{"right", "/", "/own /reads /shown"}, {"right", "/own/deep/none", "/own /own/deep /reads /shown"}, {"wrong", "/own/deep", ""},
		} {
			var me struct {
				Tried int
				Opens []string
			}
			if a.as("ann", test[0]).ask("GET", "/v1/whoami?path="+test[1], "", &me); strings.Join(me.Opens, " ") != test[2] || me.Tried < 5 {
				t.Errorf("%v: %+v", test, me)
			}
		}
	})
}

func TestWrongPassword(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{WrongPassword: func(_, _, password string) bool { return password != "right" }})
		for caller, want := range map[*api]bool{a: false, a.as("ann", "right"): false, a.as("ann", "wrong"): true} {
			var me struct {
				Wrong bool `json:"wrong_password"`
			}
			if caller.ask("GET", "/v1/whoami?path=/", "", &me); me.Wrong != want {
				t.Errorf("password %q: %+v", caller.password, me)
			}
		}
	})
}
