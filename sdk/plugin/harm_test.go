//go:build unix

package plugin_test

import (
	"os"
	"testing"

	"github.com/grove-coordination/grove/sdk/plugin"
)

func hostile(t *testing.T, harm string) *plugin.Client {
	t.Helper()
	path, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	return plugin.New(plugin.Command{Name: harm, Path: path, Args: []string{"hostile", harm}})
}
