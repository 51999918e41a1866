package config

import (
	"reflect"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
)

func TestKeySettings(t *testing.T) {
	for text, want := range map[string]datakey.Source{
		"data: {key_file: /etc/keys}":             {File: "/etc/keys"},
		"data: {key_command: [vault, get, a, a]}": {Command: []string{"vault", "get", "a", "a"}},
	} {
		if got, err := Load(Sources{File: written(t, text)}); err != nil || !reflect.DeepEqual(got.Keys, want) {
			t.Errorf("%s: %+v, %v", text, got.Keys, err)
		}
	}
	for text, want := range map[string]string{
		"data: {key_file: a, key_command: b}":         "not both",
		"data: {key_file: GROVE-KEY-00000000-123456}": "must be the name of a file",
	} {
		_, err := Load(Sources{File: written(t, text)})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "GROVE-KEY") {
			t.Errorf("%s: %v", text, err)
		}
	}
}
