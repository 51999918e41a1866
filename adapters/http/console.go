package http

import (
	"embed"
	"net/http"
	"path"
	"strings"
)

// console is the web page. It asks the API for everything that it shows, with the login of its user.
//
//go:embed console
var console embed.FS

// consolePolicy lets the page load only files of this server, and run only scripts from such files.
const consolePolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// kindsOfFiles are the content types of the page's files. Those that the machine has for them may be others.
var kindsOfFiles = map[string]string{
	".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
}

// consoleFile returns a file of the page, and reports whether there is one at this address. All
// callers get the same files, so these need no login, and other sites may link to them.
func consoleFile(c *call) (raw, bool) {
	name := strings.TrimPrefix(c.r.URL.Path, "/")
	if name == "" {
		name = "console/index.html"
	}
	text, err := console.ReadFile(name)
	if err != nil || c.r.Method != http.MethodGet && c.r.Method != http.MethodHead {
		return raw{}, false
	}
	c.w.Header().Set("Content-Security-Policy", consolePolicy)
	return raw{kindsOfFiles[path.Ext(name)], text}, true
}

//go:embed openapi.json
var description []byte

func describe(*call) (any, error) { return raw{"application/json", description}, nil }
