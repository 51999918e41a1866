// Package promised lists the Go packages that a release keeps compatible. The manual shows them, and its page Contributing
// has the same list.
package promised

// Packages has their paths within the module.
var Packages = []string{
	"sdk", "sdk/access", "sdk/client", "sdk/clienttest", "sdk/history", "sdk/recipes", // for clients
	"sdk/mirror", "sdk/mirror/natsmirror", // for copies of a subtree
	"sdk/guest", "sdk/validators", "sdk/validators/schema", // for validators
	"sdk/budget", "sdk/plugin", "sdk/plugin/plugintest", "sdk/sdktest", // for frontends
	"cmd/embedded", "cmd/embedded/grovetest", // for a whole server
}
