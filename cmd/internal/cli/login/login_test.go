package login

import (
	"crypto/tls"
	"fmt"
	"strings"
	"testing"
)

func TestParseHosts(t *testing.T) {
	for text, want := range map[string]string{
		"A.example":     "[a.example:2281 a.example:2181] a.example",
		"a:2281, b:7":   "[a:2281 b:7] a",
		"a:7":           "[a:7] a-7",
		"::1":           "[[::1]:2281 [::1]:2181] ::1",
		"[::1]:7":       "[[::1]:7] ::1-7",
		"a:0":           "[] ",
		"a,":            "[] ",
		"https://a:443": "[] ",
	} {
		addresses, label, err := parseHosts(text)
		if got := fmt.Sprint(addresses, " ", label); got != want || (err == nil) != (label != "") {
			t.Errorf("%s: %s, %v", text, got, err)
		}
	}
}

func TestFingerprintOfOpenSSL(t *testing.T) {
	got, err := parseFingerprint("sha256 Fingerprint=AB" + strings.Repeat(":AB", 31))
	if got != strings.Repeat("ab", 32) || err != nil {
		t.Errorf("%s, %v", got, err)
	}
	if _, err := parseFingerprint("abab"); err == nil {
		t.Error("the start of a fingerprint is enough")
	}
}

func TestPasswordLeavesTheMachineOnlyWithTLS(t *testing.T) {
	remote := &server{address: "a.example:2181"}
	if err := new(login).checkPrivacy(remote); err == nil {
		t.Error("the password goes to another machine without TLS")
	}
	if err := (&login{noTLS: true}).checkPrivacy(remote); err != nil {
		t.Error(err)
	}
	local := &server{address: "localhost:2181"}
	if !new(login).staysLocal(local) || (&login{noTLS: true}).staysLocal(local) {
		t.Error("only --no-tls lets the profile of a local server have members on other machines")
	}
	remote.tls = new(tls.Config)
	if err := new(login).checkPrivacy(remote); err != nil {
		t.Error(err)
	}
}
