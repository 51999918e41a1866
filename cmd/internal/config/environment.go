package config

import (
	"regexp"
	"slices"
	"strings"
)

// serviceLink matches the variables that Kubernetes sets in every pod if there is a service named grove or grove-SOMETHING.
var serviceLink = regexp.MustCompile(`^GROVE_(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)$`)

// isServiceLink reports whether Kubernetes set a variable, so that Load must ignore it. A name such as GROVE_CLIENT_PORT
// could also be a misspelled key; only its value, a URL, tells the difference.
func isServiceLink(name, value string) bool {
	return serviceLink.MatchString(name) || name == "GROVE_PORT" || strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://")
}

// ClientFlags lists the flags of the commands that connect to a server. Their environment variables have the same prefix as
// the server's, so Load must know them to ignore them.
var ClientFlags = []string{
	"server", "admin", "user", "token", "auth", "sasl", "tls", "tls-ca", "tls-cert", "tls-key", "tls-name", "read-only", "profile",
	"timeout", "retry", "json",
}

// ClientVariable returns the environment variable for one of ClientFlags: GROVE_TLS_CA for tls-ca. The name never has the
// double underscore that separates a section from a key.
func ClientVariable(flag string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// isClientVariable reports whether an environment variable belongs to one of ClientFlags.
func isClientVariable(name string) bool {
	return slices.ContainsFunc(ClientFlags, func(flag string) bool { return ClientVariable(flag) == name })
}
