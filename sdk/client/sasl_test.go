package client

import (
	"errors"
	"maps"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// TestProof compares with values that Python's hashlib calculated by RFC 2831, section 2.1.2.1.
func TestProof(t *testing.T) {
	l := saslLogin{user: "bob", password: "secret", realm: "zk-sasl-md5", nonce: "OA6MG9tEQGm2hh", cnonce: "OA6MHXh6VqTrRk"}
	if got, want := l.proof("AUTHENTICATE"), "96a125c56dc925bebf08db539dbced1e"; got != want {
		t.Errorf("client: %s, want %s", got, want)
	}
	if got, want := l.proof(""), "0d9aedacca5153e40ff87d8200c7f433"; got != want {
		t.Errorf("server: %s, want %s", got, want)
	}
}

func TestDirectives(t *testing.T) {
	for text, want := range map[string]map[string]string{
		`realm="zk-sasl-md5",nonce="n,\"1",charset=utf-8,algorithm=md5-sess`: {
			"realm": "zk-sasl-md5", "nonce": `n,"1`, "charset": "utf-8", "algorithm": "md5-sess"},
		` Nonce = "a" , qop="auth" `: {"nonce": "a", "qop": "auth"},
		"":                           {},
		"nonce":                      {"nonce": ""},
		`nonce="a`:                   {"nonce": "a"},
	} {
		if got := directives(text); !maps.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

// TestSASLComesFirst: the login is over before the client asks for anything else, and a refused one ends Dial.
func TestSASLComesFirst(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := newServer(t)
		dialed := later(func() (*Client, error) {
			return Dial(t.Context(), s.config(Credential{Scheme: "sasl", Secret: []byte("bob:wrong")}))
		})
		p, _ := s.accept()
		p.welcome(time.Minute)
		xid, op := p.expect(sdk.OpSASL)
		if len(op.Data) != 0 {
			t.Errorf("the first token is %q, and must be empty", op.Data)
		}
		p.reply(xid, sdk.Message{Kind: sdk.OpSASL, Result: sdk.Result{Data: []byte(`realm="zk-sasl-md5",nonce="1"`)}})
		xid, _ = p.expect(sdk.OpSASL)
		p.reply(xid, sdk.Message{Kind: sdk.OpSASL, Code: sdk.CodeAuthFailed})
		if _, err := dialed(); !errors.Is(err, sdk.CodeAuthFailed) {
			t.Errorf("error %v", err)
		}
	})
}
