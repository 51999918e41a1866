package openid_test

import (
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/grove-coordination/grove/cmd/internal/access/openid"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// verifier runs until its test ends.
type verifier struct {
	*openid.Verifier
	t testing.TB

	mu  sync.Mutex // guards log
	log strings.Builder
}

func read(t testing.TB, settings ...config.Provider) *openid.Set {
	set, err := openid.Read(settings)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func start(t testing.TB, settings ...config.Provider) *verifier {
	v := &verifier{t: t}
	v.Verifier = openid.New(read(t, settings...), slog.New(slog.NewTextHandler(v, nil)))
	var running sync.WaitGroup
	running.Go(func() { v.Run(onNetwork(t)) })
	t.Cleanup(running.Wait)
	return v
}

func (v *verifier) Write(line []byte) (int, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.log.Write(line)
}

func (v *verifier) logged(text string) int {
	v.mu.Lock()
	defer v.mu.Unlock()
	return strings.Count(v.log.String(), text)
}

func (v *verifier) accepts(token, want string) {
	v.t.Helper()
	if user, err := v.Verify(v.t.Context(), token); err != nil || fmt.Sprint(user.Name, " ", user.Roles) != want {
		v.t.Errorf("got %v, %v; want %s", user, err, want)
	}
}

const noKeys = "it cannot get the provider's keys"

func (v *verifier) refuses(token, why string) {
	v.t.Helper()
	user, err := v.Verify(v.t.Context(), token)
	if err == nil || !strings.Contains(err.Error(), why) || errors.Is(err, sdk.ErrNotServing) != (why == noKeys) {
		v.t.Errorf("got %v, %v; want the error %q", user, err, why)
	}
}

func TestClaimsGiveOnlyTheMappedRoles(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		key := newKey("1")
		i := startIssuer(t, key)
		byMail := i.settings()
		byMail.Name, byMail.Audience, byMail.UserClaim = "mail", "other", "email"
		v := start(t, byMail, i.settings(gives("groups", "ops", "admin"), gives("groups", "shop", "shop.app", "admin"),
			gives("kubernetes.io.namespace", "shop", "shop.app"), gives("email", "boss@example.com", "boss"), gives("staff", "true", "staff")))

		v.accepts(i.token(key, claims{"groups": []string{"admin", "opsx"}, "roles": "admin", "staff": false}), "corp:ann []")
		v.accepts(i.token(key, claims{"groups": "ops", "staff": true, "aud": []string{"x", "grove"}}), "corp:ann [admin staff]")
		v.accepts(i.token(key, claims{"groups": []string{"shop", "ops"}}), "corp:ann [admin shop.app]")
		v.accepts(i.token(key, claims{"kubernetes.io": claims{"namespace": "shop"}}), "corp:ann [shop.app]")
		v.accepts(i.token(key, claims{"email": "boss@example.com"}), "corp:ann []")
		v.accepts(i.token(key, claims{"email": "boss@example.com", "email_verified": true}), "corp:ann [boss]")

		v.accepts(i.token(key, claims{"aud": "other", "email": "a@b", "email_verified": true, "groups": "ops"}), "mail:a@b []")
		v.refuses(i.token(key, claims{"aud": "other", "email": "a@b", "email_verified": false}), "is not verified")
		v.refuses(i.token(key, claims{"aud": "other", "email": "a@b"}), "is not verified")
		v.refuses(i.token(key, claims{"aud": "other"}), "lacks a text in the claim email")
	})
}

func TestBadTokensAreRefusedWithoutAFetch(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		key := newKey("1")
		i, stranger := startIssuer(t, key), startIssuer(t, key)
		v := start(t, i.settings())
		good := i.token(key, nil)
		v.accepts(good, "corp:ann []")
		parts := strings.Split(good, ".")
		other := strings.Split(i.token(key, claims{"sub": "root"}), ".")

		v.refuses("a.b.c", "no JSON Web Token")
		v.refuses(parts[0]+"."+other[1]+"."+parts[2], "its signature is wrong")
		v.refuses(base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`))+"."+parts[1]+".", "not signed with a public key")
		v.refuses(i.token(jose.JSONWebKey{Key: make([]byte, 32), KeyID: "1"}, nil), "not signed with a public key")
		v.refuses(stranger.token(key, nil), "has no entry with the issuer")
		v.refuses(i.token(key, claims{"aud": "wiki"}), `the audience "wiki"`)
		v.refuses(i.token(key, claims{"exp": nil}), "expired")
		v.refuses(i.token(key, claims{"nbf": time.Now().Add(time.Hour).Unix()}), "not before")
		v.refuses(i.token(key, claims{"sub": ""}), "lacks a text in the claim sub")
		v.refuses(i.token(key, claims{"pad": strings.Repeat("x", 32<<10)}), "the limit is 32768")
		if i.asked() != 2 || stranger.asked() != 0 {
			t.Errorf("the provider got %d requests, and the stranger %d", i.asked(), stranger.asked())
		}
		time.Sleep(time.Hour + time.Second)
		v.refuses(good, "expired")
	})
}

func TestKeysRotate(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		first, second := newKey("1"), newKey("2")
		i := startIssuer(t, first)
		v := start(t, i.settings())
		old := i.token(first, nil)
		v.accepts(old, "corp:ann []")
		time.Sleep(time.Second)
		i.publish(first, second)
		v.accepts(i.token(second, nil), "corp:ann []")
		v.accepts(old, "corp:ann []")

		i.publish(second)
		time.Sleep(5*time.Minute + time.Second)
		v.refuses(old, "none of the provider's keys")
	})
}

func TestUnknownKeysCauseFewFetches(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		i := startIssuer(t, newKey("1"))
		v := start(t, i.settings())
		var logins sync.WaitGroup
		for n := range 120 {
			time.Sleep(250 * time.Millisecond)
			logins.Go(func() { v.refuses(i.token(newKey(fmt.Sprint("x", n)), nil), "none of the provider's keys") })
		}
		logins.Wait()
		if fetches := i.asked() / 2; fetches > 8 {
			t.Errorf("%d fetches in 30 s", fetches)
		}
	})
}

func TestOutage(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		key := newKey("1")
		i := startIssuer(t, key)
		i.answer(down)
		v := start(t, i.settings())
		v.refuses(i.token(key, nil), noKeys)
		time.Sleep(time.Minute + time.Second)
		if s := v.States()[0]; s.HasKeys || !strings.Contains(s.Problem, "status 502") || v.logged("cannot get the keys") != 1 || i.asked() != 13 {
			t.Errorf("state %+v after %d requests, and %d warnings", s, i.asked(), v.logged("cannot get the keys"))
		}

		i.answer(nil)
		time.Sleep(5 * time.Second)
		v.accepts(i.token(key, nil), "corp:ann []")
		if s := v.States()[0]; !s.HasKeys || s.Problem != "" || v.logged("provider again") != 1 {
			t.Errorf("state %+v after the outage", s)
		}

		// The known keys outlast an outage, and a reload during it.
		i.answer(down)
		time.Sleep(10 * time.Minute)
		v.Replace(read(t, i.settings()))
		v.accepts(i.token(key, claims{"sub": "bob"}), "corp:bob []")
		v.refuses(i.token(newKey("2"), nil), noKeys)
	})
}

// A login waits for the keys of a configuration that is replaced before its first fetch.
func TestLoginBetweenTwoReloads(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		key := newKey("1")
		i := startIssuer(t, key)
		v := &verifier{t: t, Verifier: openid.New(read(t, i.settings()), slog.New(slog.DiscardHandler))}
		var login, running sync.WaitGroup
		login.Go(func() { v.accepts(i.token(key, nil), "corp:ann [admin]") })
		synctest.Wait()
		v.Replace(read(t, i.settings(gives("sub", "ann", "admin"))))
		running.Go(func() { v.Run(onNetwork(t)) })
		t.Cleanup(running.Wait)
		login.Wait()
	})
}

func TestBadAnswersOfAProvider(t *testing.T) {
	document := func(issuer, keys string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			own := strings.NewReplacer("HOST", r.Host).Replace
			json.NewEncoder(w).Encode(claims{"issuer": own(issuer), "jwks_uri": own(keys)})
		}
	}
	for why, answer := range map[string]http.HandlerFunc{
		"no answer within 5s":      func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"status 302":               func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/elsewhere", http.StatusFound) },
		"too large":                func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, 2<<20)) },
		"did not match the issuer": document("http://HOST/other", "http://HOST/keys"),
		"must begin with https://": document("http://HOST", "ftp://HOST/keys"),
		"has no public key":        document("http://HOST", "http://HOST/keys"),
	} {
		t.Run(why, func(t *testing.T) {
			simtest.Run(t, func(t *testing.T) {
				i := startIssuer(t)
				i.answer(answer)
				v := start(t, i.settings())
				v.refuses(i.token(newKey("1"), nil), noKeys)
				if problem := v.States()[0].Problem; !strings.Contains(problem, why) {
					t.Error(problem)
				}
			})
		})
	}
}

// Kubernetes signs its certificate with a private authority, and shows its keys only to a caller with a token.
func TestAuthorityAndBearerToken(t *testing.T) {
	key := newKey("1")
	i := &issuer{t: t, keys: []jose.JSONWebKey{key}}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer second" {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		i.ServeHTTP(w, r)
	}))
	simtest.Run(t, func(t *testing.T) {
		server.Listener.Close()
		server.Listener, server.Config.ErrorLog = simtest.Listen(t), slog.NewLogLogger(slog.DiscardHandler, 0)
		i.url = "https://" + server.Listener.Addr().String()
		server.StartTLS()
		defer server.Close()
		settings := i.settings()
		settings.TokenFile = write(t, "token", []byte("first\n"))
		v := start(t, settings)
		fails := func(why string) {
			t.Helper()
			if synctest.Wait(); !strings.Contains(v.States()[0].Problem, why) {
				t.Errorf("got %+v, want %q", v.States(), why)
			}
		}
		fails("certificate")

		settings.CAFile = write(t, "ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
		v.Replace(read(t, settings))
		fails("status 403")

		authority, _ := os.ReadFile(settings.CAFile)
		write(t, settings.CAFile, []byte("half of a renewal"))
		time.Sleep(6 * time.Second)
		fails("ca_file")

		write(t, settings.CAFile, authority)
		write(t, settings.TokenFile, []byte("second\n"))
		time.Sleep(6 * time.Second)
		v.accepts(i.token(key, nil), "corp:ann []")
	})
}

func TestKeysInAFile(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		first, second := newKey("1"), newKey("2")
		i := startIssuer(t)
		settings := i.settings()
		settings.KeysFile = write(t, "keys", publicKeys(first))
		v := start(t, settings)
		old := i.token(first, nil)
		v.accepts(old, "corp:ann []")
		time.Sleep(time.Second)

		der, _ := x509.MarshalPKIXPublicKey(second.Public().Key)
		write(t, settings.KeysFile, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
		v.accepts(i.token(second, nil), "corp:ann []")
		v.refuses(old, "none of the provider's keys")
		if i.asked() != 0 {
			t.Error("the provider was asked")
		}

		private, _ := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{first}})
		write(t, settings.KeysFile, private)
		if _, err := openid.Read([]config.Provider{settings}); err == nil || !strings.Contains(err.Error(), "has no public key") {
			t.Errorf("a private key gives %v", err)
		}
	})
}

func TestARepeatedTokenCostsNoSignature(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		key := newKey("1")
		i := startIssuer(t, key)
		v, token := start(t, i.settings()), i.token(key, nil)
		v.accepts(token, "corp:ann []")
		synctest.Wait()
		if n := testing.AllocsPerRun(1000, func() { v.Verify(t.Context(), token) }); n > 0 {
			t.Errorf("%v allocations", n)
		}
	})
}

func BenchmarkRepeatedToken(b *testing.B) {
	key := newKey("1")
	i := startIssuer(b, key)
	v, token := start(b, i.settings()), i.token(key, claims{"pad": strings.Repeat("x", 600)})
	v.accepts(token, "corp:ann []")
	for b.Loop() {
		v.Verify(b.Context(), token)
	}
}

func TestRequiredClaimsNeedOneOfTheirValues(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		key := newKey("1")
		i := startIssuer(t, key)
		settings := i.settings(gives("groups", "ops", "admin"))
		settings.Require = []config.RequiredClaim{{Claim: "hd", Values: []string{"a.example", "b.example"}}, {Claim: "staff", Values: []string{"true"}}}
		v := start(t, settings)
		v.accepts(i.token(key, claims{"hd": "b.example", "staff": true}), "corp:ann []")
		v.refuses(i.token(key, claims{"hd": "c.example", "staff": true, "groups": "ops"}), "lacks the required claim hd=a.example or b.example")
		v.refuses(i.token(key, claims{"hd": "a.example"}), "lacks the required claim staff=true")
	})
}

func TestARefusalNamesTheProxy(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		proxy := startIssuer(t)
		proxy.answer(down)
		t.Setenv("HTTPS_PROXY", proxy.url)
		t.Setenv("NO_PROXY", "other.invalid")
		settings := proxy.settings()
		settings.Issuer = "https://login.invalid"
		v := start(t, settings)
		time.Sleep(time.Second)
		if problem := v.States()[0].Problem; !strings.Contains(problem, "the proxy "+proxy.url) {
			t.Error(problem)
		}
	})
}
