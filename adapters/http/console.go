package http

import (
	"embed"
	"encoding/json"
	"net/http"
	"path"
	"regexp"
	"strings"
)

// console is the web page. It asks the API for everything that it shows, with the login of its user.
//
//go:embed console
var console embed.FS

// consolePolicy lets the page load only files of this server, and run only scripts from such files.
const consolePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; connect-src 'self'"

// Provider is an OpenID Connect provider at which the users of the console can log in. The addresses are empty until it
// has answered the server.
type Provider struct {
	Name     string   `json:"name"`
	ClientID string   `json:"client_id"`
	Scopes   []string `json:"scopes"`
	AuthURL  string   `json:"authorization_endpoint"`
	TokenURL string   `json:"token_endpoint"`
}

// providersFile lists the providers for the page.
const providersFile = "console/providers.json"

// plainOrigin matches the start of a URL that a content security policy can name.
var plainOrigin = regexp.MustCompile(`^(https?://[A-Za-z0-9.-]+(?::\d+)?)(?:/|$)`)

// policyWith returns consolePolicy, which also lets the page fetch tokens from the providers.
func policyWith(providers []Provider) string {
	policy := consolePolicy
	for _, p := range providers {
		if match := plainOrigin.FindStringSubmatch(p.TokenURL); match != nil {
			policy += " " + match[1]
		}
	}
	return policy
}

// kindsOfFiles are the content types of the page's files. Those that the machine has for them may be others.
var kindsOfFiles = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
}

// isOfConsole reports whether a request loads the page or comes from it. The page needs its connection in an outage: with
// HTTP/2, the end of that connection fails the page's other requests.
func isOfConsole(r *http.Request) bool {
	return r.URL.Path == "/" || strings.HasPrefix(r.URL.Path, "/console/") || r.Header.Get("Grove-Console") != ""
}

// consoleFile returns a file of the page, and reports whether there is one at this address. All
// callers get the same files, so these need no login, and other sites may link to them.
func consoleFile(c *call, offered func() []Provider) (raw, bool) {
	name := strings.TrimPrefix(c.r.URL.Path, "/")
	if name == "" {
		name = "console/index.html"
	}
	text, err := console.ReadFile(name)
	if err != nil && name != providersFile || c.r.Method != http.MethodGet && c.r.Method != http.MethodHead {
		return raw{}, false
	}
	providers := []Provider{}
	if offered != nil {
		providers = append(providers, offered()...)
	}
	if name == providersFile {
		text, _ = json.Marshal(providers) // texts cannot fail
		return raw{"application/json", text}, true
	}
	c.w.Header().Set("Content-Security-Policy", policyWith(providers))
	return raw{kindsOfFiles[path.Ext(name)], text}, true
}

//go:embed openapi.json
var description []byte

func describe(*call) (any, error) { return raw{"application/json", description}, nil }
