package modulefile

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const code = "\x00asm of a validator"

func digestOf(data string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(data))) }

// manifestOf returns a manifest whose layers all have the test's code. Each of layers has the other keys of one.
func manifestOf(layers ...string) string {
	for i := range layers {
		layers[i] = fmt.Sprintf(`{%s,"digest":%q,"size":%d}`, layers[i], digestOf(code), len(code))
	}
	return fmt.Sprintf(`{"schemaVersion":2,"mediaType":"application/vnd.oci.image.manifest.v1+json",`+
		`"config":{"mediaType":"application/vnd.oci.empty.v1+json","digest":%q,"size":2},"layers":[%s]}`, digestOf("{}"), strings.Join(layers, ","))
}

// logIn makes a Docker configuration with a login for a host, or with none for "".
func logIn(t *testing.T, host, login string) {
	folder := t.TempDir()
	t.Setenv("DOCKER_CONFIG", folder)
	if login == "" {
		return
	}
	config := fmt.Sprintf(`{"auths":{%q:{"auth":%q}}}`, host, base64.StdEncoding.EncodeToString([]byte(login)))
	if err := os.WriteFile(filepath.Join(folder, "config.json"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
}

// expect reads an address. It must give the code, or one line with the text of problem.
func expect(t *testing.T, address, problem string) {
	t.Helper()
	got, err := Read(t.Context(), address)
	if problem == "" && (err != nil || string(got) != code) {
		t.Errorf("%s: %q, %v", address, got, err)
	}
	if problem != "" && (err == nil || !strings.Contains(err.Error(), problem) || strings.Contains(err.Error(), "\n") || strings.Contains(err.Error(), "secret")) {
		t.Errorf("%s: %v, want %q", address, err, problem)
	}
}

func TestURL(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/a.wasm":
			fmt.Fprint(w, code)
		case "/latest":
			http.Redirect(w, r, "/a.wasm", http.StatusFound)
		case "/large":
			_, _ = w.Write(make([]byte, maxSize+1))
		case "/cut":
			panic(http.ErrAbortHandler)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	pin := "@" + digestOf(code)
	expect(t, server.URL+"/a.wasm"+pin, "")
	expect(t, server.URL+"/latest?token=secret"+pin, "")
	expect(t, server.URL+"/a.wasm", "must end with @sha256:")
	expect(t, server.URL+"/a.wasm"+pin[:30], "must end with @sha256:")
	expect(t, server.URL+"/a.wasm@"+digestOf("other"), "the download has the digest "+digestOf(code))
	expect(t, server.URL+"/missing?token=secret"+pin, "404 Not Found")
	expect(t, server.URL+"/cut?token=secret"+pin, "/cut: EOF")
	expect(t, server.URL+"/large"+pin, "larger than 8 MiB")
	expect(t, strings.Replace(server.URL, "http", "ftp", 1)+"/a.wasm"+pin, "must begin with oci://")
}

func TestRegistry(t *testing.T) {
	plain, titled := manifestOf(`"mediaType":"application/wasm"`), manifestOf(`"mediaType":"text/plain"`,
		`"mediaType":"application/vnd.oci.image.layer.v1.tar","annotations":{"org.opencontainers.image.title":"a.wasm"}`)
	image := manifestOf(`"mediaType":"application/vnd.oci.image.layer.v1.tar+gzip"`)
	pages := map[string]string{
		"/v2/good/blobs/" + digestOf(code):         code,
		"/v2/good/manifests/" + digestOf(plain):    plain,
		"/v2/good/manifests/" + digestOf(titled):   titled,
		"/v2/good/manifests/" + digestOf(image):    image,
		"/v2/changed/manifests/" + digestOf(plain): plain,
		"/v2/changed/manifests/" + digestOf(image): plain,
		"/v2/changed/blobs/" + digestOf(code):      strings.ToUpper(code),
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "ops" || password != "secret" {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
		} else if page, ok := pages[r.URL.Path]; ok {
			w.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
			fmt.Fprint(w, page)
		} else {
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	host := server.Listener.Addr().String()
	for _, login := range []string{"", "ops:no secret"} {
		logIn(t, host, login)
		expect(t, "oci://"+host+"/good@"+digestOf(plain), "from 'docker login "+host+"'")
	}
	logIn(t, host, "ops:secret")
	expect(t, "oci://"+host+"/good@"+digestOf(plain), "")
	expect(t, "oci://"+host+"/good:v1@"+digestOf(titled), "")
	expect(t, "oci://"+host+"/good:v1", "must end with @sha256:")
	expect(t, "oci://ops:secret@"+host+"/good@"+digestOf(plain), "cannot have a login")
	expect(t, "oci://"+host+"/good@"+digestOf(code), "the digest must be that of a manifest")
	expect(t, "oci://"+host+"/good@"+digestOf(image), "must have one layer of the type application/wasm, and has 0")
	expect(t, "oci://"+host+"/changed@"+digestOf(plain), "should have "+digestOf(code))
	expect(t, "oci://"+host+"/changed@"+digestOf(image), digestOf(plain))
}

func TestARefusalNamesTheProxy(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer proxy.Close()
	for _, variable := range []string{"HTTP_PROXY", "HTTPS_PROXY"} {
		t.Setenv(variable, strings.Replace(proxy.URL, "//", "//ann:secret@", 1))
	}
	t.Setenv("NO_PROXY", "other.invalid")
	for _, scheme := range []string{"http", "https", "oci"} {
		expect(t, scheme+"://modules.invalid/a@"+digestOf(code), "the proxy "+proxy.URL)
	}
}
