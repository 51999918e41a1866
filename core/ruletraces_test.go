package core

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/core/admit"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/access"
)

// panicked is the failure of a module that has printed this.
type panicked string

func (panicked) Error() string   { return "module trapped" }
func (p panicked) Trace() string { return string(p) }

func TestOnlyThoseWhoManageARuleSeeItsPanic(t *testing.T) {
	for _, mode := range []string{"enforce", "warn"} {
		simulate(t, func(t *testing.T) {
			w := openTeamsOn(t, Config{ID: "n1", Engine: judge(func(sdk.Write) error { return panicked("panic: secret") })})
			w.do(access.Request{Do: access.AddRole, Name: "writers", Grants: []access.Grant{grantOf("/apps/red", sdk.PermAll)}})
			w.do(access.Request{Do: access.AddAccount, Name: "wendy", Roles: []string{"writers"}})
			ruby := w.as("ruby")
			ruby.installScript("red:", "tell", "tell", "/apps/red/*")
			rule := string(ruby.must(get(admit.RulesRoot + "/red:tell")).Result.Data)
			ruby.must(set(admit.RulesRoot+"/red:tell", strings.TrimSuffix(rule, "}")+`,"mode":"`+mode+`"}`))

			result := w.as("wendy").ask(create("/apps/red/a", "x")).Result
			if said := fmt.Sprint(result.Refusal, result.Warnings); !strings.Contains(said, "trapped") || strings.Contains(said, "secret") {
				t.Errorf("%s: the writer gets %s", mode, said)
			}
			for _, user := range []struct {
				name string
				who  []sdk.Identity
				sees bool
			}{
				{"the owner", w.login("ruby"), true},
				{"an administrator", w.login("ada"), true},
				{"the writer", w.login("wendy"), false},
				{"the owner's limited token", w.login("ruby", grantOf("/apps/red/a", sdk.PermAll)), false},
				{"an operator who may not read the space", w.login("olga"), false},
				{"another team", w.login("bill"), false},
				{"a stranger", nil, false},
			} {
				for _, shown := range []string{fmt.Sprint(w.node.DenialsFor(user.who)), fmt.Sprint(w.node.RulesFor(user.who))} {
					if strings.Contains(shown, "secret") != user.sees {
						t.Errorf("%s: %s sees %s", mode, user.name, shown)
					}
				}
			}
		})
	}
}

// tellsReadFuel is an engine whose modules refuse with the most fuel that their reads may add.
type tellsReadFuel struct{}

func (tellsReadFuel) Load(_ context.Context, m sdk.Module) (sdk.Validator, error) {
	return judge(func(sdk.Write) error {
		return &sdk.Rejection{Code: sdk.CodeBadArguments, Reason: fmt.Sprint("up to ", m.ReadFuel, " fuel")}
	}), nil
}

func TestReadsAddLimitedFuelToTheModuleOfASpace(t *testing.T) {
	simulate(t, func(t *testing.T) {
		ruby := openTeamsOn(t, Config{ID: "n1", Engine: tellsReadFuel{}}).as("ruby")
		ruby.installScript("red:", "tell", "tell", "/apps/red/*")
		ruby.expectReason(create("/apps/red/a", "x"), "up to 500000000 fuel")
	})
}
