package cli

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

// TestMain removes the variables and the profile with which the user of this shell connects to servers.
func TestMain(m *testing.M) {
	for _, flag := range config.ClientFlags {
		os.Unsetenv(config.ClientVariable(flag))
	}
	os.Setenv(config.ClientVariable("profile"), os.DevNull)
	m.Run()
}

// loadEnv returns the Env of a command with these flags.
func loadEnv(t *testing.T, args ...string) *Env {
	t.Helper()
	env, flags := NewEnv(nil, io.Discard, io.Discard), pflag.NewFlagSet("grove", pflag.ContinueOnError)
	env.AddFlags(flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	env.LoadSettings(flags)
	return env
}

// The server ignores the variables of the flags in config.ClientFlags, and a profile may set them, so the list must be
// complete.
func TestClientFlagsAreListed(t *testing.T) {
	flags := pflag.NewFlagSet("grove", pflag.ContinueOnError)
	NewEnv(nil, nil, nil).AddFlags(flags)
	var defined []string
	flags.VisitAll(func(flag *pflag.Flag) { defined = append(defined, flag.Name) })
	if listed := slices.Sorted(slices.Values(config.ClientFlags)); !slices.Equal(defined, listed) {
		t.Errorf("the flags are %v, and config.ClientFlags has %v", defined, listed)
	}
}

// TestLoadSettings checks that a flag overrides the environment, which overrides the profile. An error names the wrong
// value.
func TestLoadSettings(t *testing.T) {
	t.Setenv("GROVE_SERVER", `"b:1"`) // as docker run --env-file leaves it
	t.Setenv("GROVE_TIMEOUT", "3s")
	profile := tempFile(t, "server: c:1\nauth: '@login'\ntls-cert: /alice.pem\ntls-ca: ca.pem\ntimeout: 9s\n")
	env := loadEnv(t, "--profile", profile, "--timeout", "1s")
	c := env.Conn
	folder := filepath.Dir(profile)
	if c.settingsErr != nil || c.Servers != "b:1" || c.Timeout != time.Second || c.auth != "@"+filepath.Join(folder, "login") ||
		c.tls.cert != "/alice.pem" || c.tls.ca != filepath.Join(folder, "ca.pem") || env.Admin.Explicit {
		t.Errorf("got %+v", c)
	}
	for text, want := range map[string]string{
		"sever: a:1\n":                 `unknown key "sever"`,
		"timeout: now\n":               "timeout: ",
		"- a\n":                        "profile ",
		"tls: true\n---\ntls: false\n": "more than one YAML document",
	} {
		if text == "timeout: now\n" {
			t.Setenv("GROVE_TIMEOUT", "")
		}
		if c := loadEnv(t, "--profile", tempFile(t, text)).Conn; c.settingsErr == nil || !strings.Contains(c.settingsErr.Error(), want) {
			t.Errorf("%q: %v", text, c.settingsErr)
		}
	}
	if c := loadEnv(t, "--profile", "nowhere.yaml").Conn; !os.IsNotExist(c.settingsErr) && !strings.Contains(fmt.Sprint(c.settingsErr), "nowhere.yaml") {
		t.Errorf("a missing profile: %v", c.settingsErr)
	}
}

// tempFile writes a temporary file and returns its name.
func tempFile(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "grove.yaml")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestNearerLoginReplacesOthers checks that the superuser of a profile does not join a login that the user has typed.
func TestNearerLoginReplacesOthers(t *testing.T) {
	logins := func(profile string, args ...string) (text string) {
		config, err := loadEnv(t, append(args, "--profile", tempFile(t, profile))...).Conn.ClientConfig()
		if err != nil {
			return err.Error()
		}
		for _, login := range config.Auth {
			text += fmt.Sprintf("%s=%s;", login.Scheme, login.Secret)
		}
		return text
	}
	for _, c := range []struct{ got, want string }{
		{logins("user: a:b\n"), "account=a:b;"},
		{logins("user: a:b\nsasl: super:s\n"), "sasl=super:s;account=a:b;"},
		{logins("user: a:b\nsasl: super:s\nauth: super:s\n", "--token", "t"), "account=t;"},
		{logins("token: t\n", "--auth", "a:b"), "digest=a:b;"},
		{logins("sasl: c:d\n", "--auth", "a:b"), "digest=a:b;sasl=c:d;"},
		{logins("token: t\nuser: a:b\n"), "--user and --token are two logins: give only one"},
	} {
		if c.got != c.want {
			t.Errorf("got %q, want %q", c.got, c.want)
		}
	}
	t.Setenv("GROVE_TOKEN", "t")
	if got := logins("user: a:b\n"); got != "account=t;" {
		t.Errorf("a variable and a profile give %q", got)
	}
}

func TestAdminPortGetsTheLogin(t *testing.T) {
	for flag, want := range map[string]string{"--user=a:b": "Basic YTpi", "--auth=a:b": "Basic YTpi", "--token=t": "Bearer t", "--sasl=a:b": ""} {
		if got, err := loadEnv(t, flag).Admin.authorization(false); got != want || err != nil {
			t.Errorf("%s gives %q, %v", flag, got, err)
		}
	}
}
