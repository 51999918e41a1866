package embedded

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/nats-io/nats-server/v2/server"
)

// Domain is the name of a JetStream domain, or "" for none. Its clients send their requests to $JS.NAME.API.
//
// Each account maps those subjects to wherever its requests to $JS.API go at that time, so the same permissions apply.
// The option of nats-server would map them past the [Diversion], and only in the accounts that hold streams.
type Domain string

var domainForm = regexp.MustCompile(`^[\w-]{0,64}$`)

// Check returns an error if no domain can have this name.
func (d Domain) Check() error {
	if !domainForm.MatchString(string(d)) {
		return fmt.Errorf("domain: %q is not a name of at most 64 letters, digits, - and _", d)
	}
	if slices.Contains([]Domain{"API", "ACK", "FC", "EVENT", "SNAPSHOT", "HELD"}, d) {
		return fmt.Errorf("domain: %q is reserved, because the server uses the subjects below $JS.%[1]s", d)
	}
	return nil
}

func (d Domain) prefix() string { return "$JS." + string(d) + ".API." }

// apiPrefixes returns the prefixes with which clients may send JetStream requests.
func (d Domain) apiPrefixes() []string {
	if d == "" {
		return []string{apiPrefix}
	}
	return []string{apiPrefix, d.prefix()}
}

// mapTo gives the domain's requests in an account another prefix.
func (d Domain) mapTo(account *server.Account, prefix string) error {
	if d == "" {
		return nil
	}
	return account.AddMapping(d.prefix()+">", prefix+">")
}
