package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// serviceLink is the name of a variable that Kubernetes sets in every pod beside a service named grove or grove-SOMETHING.
var serviceLink = regexp.MustCompile(`^GROVE_(\w+_)?(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)$`)

// isServiceLink reports whether a variable is one of Kubernetes and no setting. Only its value, a URL, tells
// GROVE_CLIENT_PORT from the misspelled name of a setting.
func isServiceLink(name, value string) bool {
	return serviceLink.MatchString(name) || name == "GROVE_PORT" || strings.HasSuffix(name, "_PORT") && strings.Contains(value, "://")
}

// unknownKey is the error for a key that no setting has. It names the setting that was meant, if only the dots are wrong.
func unknownKey(key string) error {
	flat := strings.NewReplacer(".", "_", "-", "_").Replace
	i := slices.IndexFunc(settings, func(s setting) bool { return flat(s.key) == flat(key) })
	if i < 0 {
		return errors.New("unknown key")
	}
	meant := settings[i].key
	return fmt.Errorf("unknown key: %s is meant, as a variable %s%s", meant, envPrefix, strings.ToUpper(strings.ReplaceAll(meant, ".", "__")))
}

// ClientFlags are the flags of the commands that connect to a server.
var ClientFlags = []string{"server", "admin", "auth", "sasl", "tls", "tls-ca", "tls-cert", "tls-key", "tls-name", "read-only", "profile", "timeout", "json"}

// ClientVariable is the environment variable that has the value of such a flag: GROVE_TLS_CA for --tls-ca. It never has the
// two underscores that are in the variables of 'grove serve'.
func ClientVariable(flag string) string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// isClientVariable reports whether an environment variable is one of the client commands, which 'grove serve' ignores.
func isClientVariable(name string) bool {
	return slices.ContainsFunc(ClientFlags, func(flag string) bool { return ClientVariable(flag) == name })
}
