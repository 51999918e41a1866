package http_test

import (
	"io/fs"
	nethttp "net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// TestConsole: the page is served without a login, may load only files of this server, and names only files that exist.
func TestConsole(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{Require: []string{"x509"}})
		get := func(address string) answer {
			response, err := a.client.Get(a.url + address)
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			return answer{status: response.StatusCode, header: response.Header}
		}
		if page := get("/"); page.status != 200 || !strings.HasPrefix(page.header.Get("Content-Type"), "text/html") ||
			!strings.Contains(page.header.Get("Content-Security-Policy"), "script-src 'self'; ") {
			t.Errorf("%+v", page)
		}
		files := os.DirFS("console")
		list, err := fs.Glob(files, "*")
		if err != nil || len(list) < 5 {
			t.Fatal(list, err)
		}
		reference := regexp.MustCompile(`(?:from "\.|(?:src|href)="console)/([^"]+)"`)
		for _, name := range list {
			if got := get("/console/" + name); got.status != 200 || got.header.Get("Content-Type") == "" {
				t.Errorf("%s: %+v", name, got)
			}
			text, err := fs.ReadFile(files, name)
			if err != nil {
				t.Fatal(err)
			}
			for _, found := range reference.FindAllSubmatch(text, -1) {
				if _, err := fs.Stat(files, string(found[1])); err != nil {
					t.Errorf("%s refers to %s", name, found[1])
				}
			}
			if regexp.MustCompile("(?:src=|href=|fetch\\()[\"`]/").Match(text) {
				t.Errorf("%s has an absolute address, which is wrong behind a proxy", name)
			}
			if strings.Contains(string(text), "innerHTML") {
				t.Errorf("%s makes markup of text", name)
			}
		}
		for _, address := range []string{"/console", "/console/", "/console/../config.go", "/console/none.js", "/config.go"} {
			if got := get(address); got.status != nethttp.StatusNotFound {
				t.Errorf("%s: %d", address, got.status)
			}
		}
		if got := a.with("Grove-Console", "1").send("GET", "/v1/whoami", ""); got.status != 401 || got.header.Get("WWW-Authenticate") != "" {
			t.Errorf("the browser would ask for a password, and keep it: %+v", got)
		}
		a.with("Host", "evil.example").fails("GET", "/", "", 421, "UnknownHost")
	})
}
