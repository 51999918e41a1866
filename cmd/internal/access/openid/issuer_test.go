package openid_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

type claims = map[string]any

// issuer is a provider on the network of a test.
type issuer struct {
	t   testing.TB
	url string

	mu       sync.Mutex // guards the fields below
	keys     []jose.JSONWebKey
	trouble  http.HandlerFunc // answers in place of the provider, unless it is nil
	requests int
}

func newKey(id string) jose.JSONWebKey {
	_, private, _ := ed25519.GenerateKey(rand.Reader)
	return jose.JSONWebKey{Key: private, KeyID: id}
}

func startIssuer(t testing.TB, keys ...jose.JSONWebKey) *issuer {
	listener := simtest.Listen(t)
	i := &issuer{t: t, url: "http://" + listener.Addr().String(), keys: keys}
	server := &http.Server{Handler: i}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	return i
}

func (i *issuer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	i.mu.Lock()
	keys, trouble := i.keys, i.trouble
	i.requests++
	i.mu.Unlock()
	switch {
	case trouble != nil:
		trouble(w, r)
	case r.URL.Path == "/keys":
		w.Write(publicKeys(keys...))
	default:
		json.NewEncoder(w).Encode(claims{
			"issuer": i.url, "jwks_uri": i.url + "/keys", "authorization_endpoint": i.url + "/auth", "token_endpoint": i.url + "/token",
		})
	}
}

func publicKeys(keys ...jose.JSONWebKey) []byte {
	var public jose.JSONWebKeySet
	for _, key := range keys {
		public.Keys = append(public.Keys, key.Public())
	}
	text, _ := json.Marshal(public)
	return text
}

func (i *issuer) publish(keys ...jose.JSONWebKey) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.keys = keys
}

func (i *issuer) answer(trouble http.HandlerFunc) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.trouble = trouble
}

func (i *issuer) asked() int {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.requests
}

func down(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }

// token returns a token of ann for an hour. A claim in more replaces the usual one, and nil removes it.
func (i *issuer) token(key jose.JSONWebKey, more claims) string {
	all := claims{"iss": i.url, "aud": "grove", "sub": "ann", "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(all, more)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })
	algorithm := jose.EdDSA
	if _, shared := key.Key.([]byte); shared {
		algorithm = jose.HS256
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, nil)
	if err != nil {
		i.t.Fatal(err)
	}
	token, err := jwt.Signed(signer).Claims(all).Serialize()
	if err != nil {
		i.t.Fatal(err)
	}
	return token
}

func (i *issuer) settings(roles ...config.ClaimRoles) config.Provider {
	return config.Provider{Name: "corp", Issuer: i.url, Audience: "grove", UserClaim: "sub", Roles: roles}
}

func gives(claim, value string, roles ...string) config.ClaimRoles {
	return config.ClaimRoles{Claim: claim, Value: value, Roles: roles}
}

func onNetwork(t testing.TB) context.Context { return network.With(t.Context(), simtest.NetworkOf(t)) }

func write(t *testing.T, file string, text []byte) string {
	if !filepath.IsAbs(file) {
		file = filepath.Join(t.TempDir(), file)
	}
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
