package config

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

var subjectForm = regexp.MustCompile(`^[^\s.*>\x00-\x1f\x7f]+(\.[^\s.*>\x00-\x1f\x7f]+)*$`)

// parseNATSURL parses a list of server URLs, which may be empty, and joins them with commas.
func parseNATSURL(value any) (string, error) {
	items, err := parse.List(value)
	if err != nil {
		return "", err
	}
	for _, item := range items {
		u, err := url.Parse(item)
		if err != nil || u.Host == "" || !slices.Contains([]string{"nats", "tls", "ws", "wss"}, u.Scheme) {
			return "", errors.New("not a URL such as nats://host:4222") // the value may hold a password
		}
	}
	return strings.Join(items, ","), nil
}

// PublicURLs returns nats.url without logins. If the TLS settings make the publisher require TLS, the URLs require it too.
func (n *NATS) PublicURLs() string {
	var urls []string
	for item := range strings.SplitSeq(n.URL, ",") {
		u, err := url.Parse(item)
		if err != nil { // parseNATSURL has refused it
			continue
		}
		if u.Scheme == "nats" && n.TLSCA+n.TLSCert != "" {
			u.Scheme = "tls"
		}
		urls = append(urls, u.Scheme+"://"+u.Host)
	}
	return strings.Join(urls, ",")
}

// parseNATSUsers parses a list of NAME:PASSWORD. Its errors never quote an item.
func parseNATSUsers(value any) ([]string, error) {
	items, err := parse.List(value)
	for i, item := range items {
		if name, password, _ := strings.Cut(item, ":"); err == nil && (name == "" || password == "") {
			err = fmt.Errorf("item %d is not NAME:PASSWORD", i+1)
		}
	}
	return items, err
}

// parseSubject parses a NATS subject without wildcards.
func parseSubject(value any) (string, error) {
	s, err := parse.Text(value)
	if err == nil && !subjectForm.MatchString(s) {
		err = fmt.Errorf("%q is not a NATS subject, or has wildcards", s)
	}
	if err == nil && (s[0] == '_' || s[0] == '$') {
		err = fmt.Errorf("%q is reserved for NATS, like everything that begins with _ or $", s)
	}
	return s, err
}
