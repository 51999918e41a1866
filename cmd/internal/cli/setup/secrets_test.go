package setup

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// secretStore is an API server that knows only the creation of secrets in the namespace shop.
type secretStore struct{ secrets sync.Map }

func (s *secretStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var secret struct {
		Metadata struct{ Name string }
		Data     map[string][]byte
	}
	if r.URL.Path != "/api/v1/namespaces/shop/secrets" || json.NewDecoder(r.Body).Decode(&secret) != nil || secret.Metadata.Name == "forbidden" {
		w.WriteHeader(http.StatusForbidden)
	} else if _, exists := s.secrets.LoadOrStore(secret.Metadata.Name, secret.Data); exists {
		w.WriteHeader(http.StatusConflict)
	} else {
		w.WriteHeader(http.StatusCreated)
		_, _ = w.Write([]byte("{}"))
	}
}

func (s *secretStore) file(secret, name string) []byte {
	stored, _ := s.secrets.Load(secret)
	files, _ := stored.(map[string][]byte)
	return files[name]
}

func TestSecretsAreMadeOnce(t *testing.T) {
	store, account := new(secretStore), t.TempDir()
	server := httptest.NewServer(store)
	defer server.Close()
	for _, name := range []string{"namespace", "token"} {
		if err := os.WriteFile(filepath.Join(account, name), []byte("shop"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, step := range []struct{ flags, want string }{
		{"--login admin=boss", "admin created\n"},
		{"--login admin=other --certificate tls --hosts grove,*.grove-servers", "admin unchanged\ntls created\n"},
		{"--certificate tls --hosts grove,new.example.com", "tls exists, so its certificate gets no new names"},
		{"--login forbidden=boss", "forbidden: the API server answers POST secrets with 403"},
		{"--login admin", "--login takes SECRET=USER"},
		{"--certificate other", "need each other"},
		{"", "name a secret"},
	} {
		var out bytes.Buffer
		cmd := secretsCommand(&cli.Output{Stdout: &out, Stderr: &out})
		cmd.SetArgs(append([]string{"--api", server.URL, "--account", account}, strings.Fields(step.flags)...))
		cmd.SetOut(&out)
		cmd.SetErr(&out)
		if err := cmd.ExecuteContext(t.Context()); !strings.Contains(out.String(), step.want) {
			t.Errorf("%s: want %q, got %v and %s", step.flags, step.want, err, &out)
		}
	}

	if login := store.file("admin", "login"); !regexp.MustCompile(`^boss:\w{26,}$`).Match(login) {
		t.Errorf("the login is %q", login)
	}
	pair, err := tls.X509KeyPair(store.file("tls", "tls.crt"), store.file("tls", "tls.key"))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(store.file("tls", "ca.crt"))
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		if _, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "grove-4.grove-servers", KeyUsages: []x509.ExtKeyUsage{usage}}); err != nil {
			t.Error(err)
		}
	}
}
