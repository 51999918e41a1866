package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestFirstAdministratorFromALogin(t *testing.T) {
	c := Config{FirstAdmin: filepath.Join(t.TempDir(), "login")}
	for text, mistake := range map[string]string{
		"boss:a:b c\r\n": "", "boss:": "the password is empty", "hidden": "has neither", "boss:hidden\nann:hidden": "has neither",
		`{"name":"boss"}`: "has neither",
	} {
		if err := os.WriteFile(c.FirstAdmin, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		switch admin, err := c.ReadFirstAdmin(); {
		case mistake == "" && (err != nil || admin.Name != "boss" || !admin.Valid()):
			t.Errorf("%q gives %v, %v", text, admin, err)
		case mistake != "" && (err == nil || !strings.Contains(err.Error(), mistake) || strings.Contains(err.Error(), "hidden")):
			t.Errorf("%q gives the error %v", text, err)
		}
	}
}
