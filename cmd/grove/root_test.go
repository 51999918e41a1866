package main

import (
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// 'grove --help' lists every command under the title of its group, including those that cobra adds itself.
func TestEveryCommandHasAGroup(t *testing.T) {
	var help strings.Builder
	root := newRoot(cli.NewEnv(nil, &help, &help))
	root.SetArgs([]string{"--help"})
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	titles := make(map[string]string)
	for _, group := range root.Groups() {
		titles[group.ID] = group.Title
	}
	for _, cmd := range root.Commands() {
		title, ok := titles[cmd.GroupID]
		if !ok {
			t.Errorf("grove %s has no group", cmd.Name())
			continue
		}
		_, section, _ := strings.Cut(help.String(), "\n"+title)
		section, _, _ = strings.Cut(section, "\n\n")
		if listed := strings.Contains(section, "\n  "+cmd.Name()+" "); listed == cmd.Hidden {
			t.Errorf("grove %s: hidden %t, listed under %q %t", cmd.Name(), cmd.Hidden, title, listed)
		}
	}
}
