package config

import "testing"

func TestPublicURLsHaveNoLoginsAndKeepTLS(t *testing.T) {
	for ca, want := range map[string]string{"": "nats://a:1,wss://b", "ca.pem": "tls://a:1,wss://b"} {
		n := NATS{URL: "nats://grove:secret@a:1,wss://token@b?key=secret", TLSCA: ca}
		if got := n.PublicURLs(); got != want {
			t.Errorf("with tls_ca %q: %s, want %s", ca, got, want)
		}
	}
}
