package plugin

import (
	"strings"
	"testing"
)

func TestWrongSettingsNameTheRightOnes(t *testing.T) {
	type limits struct {
		Clients int32 `json:"clients,omitempty"`
	}
	var frontend struct {
		Listen string `json:"listen"`
		limits
		Listener `json:"-"`
	}
	for settings, want := range map[string]string{
		`{"lisen": ""}`:    `unknown field "lisen"; the settings are listen, clients`,
		`{"listen": 7700}`: "listen: must be a text, but is of the type number",
	} {
		if err := DecodeSettings([]byte(settings), &frontend); err == nil || err.Error() != want {
			t.Errorf("%s: %v, want %s", settings, err, want)
		}
	}
}

func TestAProgramThatCannotRunNamesTheRemedy(t *testing.T) {
	for path, want := range map[string]string{
		"grove-no-such-frontend": "absolute path", "./nothing": "absolute path", "./README.md": "an interpreter with the script in args",
	} {
		client := New(Command{Name: "lines", Path: path, Log: quiet})
		for _, err := range []error{client.CheckFile(), client.CheckSettings(t.Context())} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: %v, want %s", path, err, want)
			}
		}
	}
}
