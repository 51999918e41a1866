package config

import (
	"strings"
	"testing"
)

func TestWrongProviders(t *testing.T) {
	const good = "name: a, issuer: 'https://id.example', audience: grove"
	for entries, want := range map[string]string{
		"{issuer: 'https://id.example', audience: grove}":                    "entry 1: name is missing",
		"{name: digest, issuer: 'https://id.example', audience: x}":          "the name of a scheme",
		"{name: a, issuer: 'https://id.example'}":                            "audience is missing",
		"{name: a, issuer: 'http://id.example', audience: grove}":            "must begin with https://",
		"{name: a, issuer: 'https://u:p@id.example', audience: grove}":       "without a password",
		"{" + good + ", role: {}}":                                           "unknown key role",
		"{" + good + ", roles: [admin]}":                                     "roles: must be a section",
		"{" + good + ", roles: {ops: admin}}":                                `"ops" is not CLAIM=VALUE`,
		"{" + good + ", roles: {groups=ops: []}}":                            "must be a role",
		"{" + good + ", roles: {groups=ops: 'a b'}}":                         `no role can have the name "a b"`,
		"{" + good + ", require: [staff]}":                                   `require: "staff" is not CLAIM=VALUE`,
		"{" + good + ", admit_all: maybe}":                                   "admit_all: ",
		"{" + good + ", keys_file: k, ca_file: c}":                           "leave out ca_file",
		"{" + good + ", console_scopes: [email]}":                            "must contain openid",
		"{" + good + "}, {" + good + "}":                                     `entry 2: name: two providers are called "a"`,
		"{" + good + "}, {" + strings.Replace(good, ": a,", ": b,", 1) + "}": "the same issuer and audience",
	} {
		if _, err := parseProviders("[" + entries + "]"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", entries, err, want)
		}
	}
	if p := (Provider{Issuer: "https://id.example"}); p.CheckURL("http://127.0.0.1/keys") == nil {
		t.Error("an issuer with TLS may name keys without it")
	}
}
