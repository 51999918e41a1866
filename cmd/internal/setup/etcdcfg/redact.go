package etcdcfg

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// hidden stands for a secret in a message.
const hidden = "xxxxx"

var (
	// login matches the user and the password of a URL, which may lack its scheme or be malformed.
	login = regexp.MustCompile(`(?s)^([^:@]*://).*@|^.*:.*@`)
	// namedSecret matches a secret in a query, or in a second setting that has slipped into a value.
	namedSecret = regexp.MustCompile(`(?is)((password|token|secret)[=:\s]).+`)
	urlScheme   = regexp.MustCompile(`^[^:@]*://`)
)

// redact returns a text of the source without its secrets.
func redact(text string) string {
	text = login.ReplaceAllString(text, "${1}"+hidden+"@")
	return namedSecret.ReplaceAllString(text, "${1}"+hidden)
}

// sprintf is fmt.Sprintf without the secrets of its string arguments. It hides them before the format shortens a text.
func sprintf(format string, args ...any) string {
	shown := slices.Clone(args)
	for i, arg := range args {
		if text, ok := arg.(string); ok {
			shown[i] = redact(text)
		}
	}
	return fmt.Sprintf(format, shown...)
}

// redactItem returns an item of the list in the value of e without a login. A comma in a password cuts its URL into several
// items, which redact cannot recognize.
func (e *entry) redactItem(item string) string {
	if !strings.Contains(e.value, "@") {
		return item
	}
	shown := urlScheme.FindString(item) + hidden
	if at := strings.LastIndexByte(item, '@'); at >= 0 {
		shown += item[at:]
	}
	return shown
}
