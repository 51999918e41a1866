package plugins

import (
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/plugins/confine"
)

func TestASystemThatCannotConfine(t *testing.T) {
	defer func(real func() error) { checkSystem = real }(checkSystem)
	checkSystem = func() error { return errors.New("no Landlock") }
	open := Spec{Limits: func() confine.Limits { return confine.Limits{} }}
	secured := open
	secured.NeedsSandbox = true

	_, err := secured.sandbox()(new(exec.Cmd), "", func() error { return errors.New("it was started") })
	if err == nil || !strings.Contains(err.Error(), "no Landlock") || !strings.Contains(err.Error(), "trusted: true") {
		t.Errorf("at a member that requires logins: %v", err)
	}
	if why := open.unconfined(); why != "no Landlock" {
		t.Errorf("the status at an open member: %q", why)
	}
	if trusted := (Spec{Trusted: true}); trusted.sandbox() != nil || trusted.unconfined() != "" {
		t.Error("a trusted frontend has a sandbox or a warning")
	}
}
