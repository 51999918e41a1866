package admit

import (
	"bytes"
	"encoding/base64"
	"iter"
	"regexp"
	"slices"
	"strings"
)

// mention is a place in a rule, or in data, that may have the hash of a password.
type mention struct {
	hash string // with the form ofIdentity it can also be the beginning of a hash, or a placeholder
	name string // the word before it
	form mentionForm
}

type mentionForm int

const (
	inText     mentionForm = iota // the end of a longer text in base64
	alone                         // HASH
	afterName                     // NAME:HASH
	ofIdentity                    // digest:NAME:HASH
)

// hashSizes has the sizes in base64 of the hashes that auth.digest can choose.
var hashSizes = []struct{ digits, padding int }{{22, 2}, {27, 1}, {38, 2}, {43, 1}, {unpaddedHash, 0}, {86, 2}}

const (
	shortestHash, longestHash = 22, 88
	unpaddedHash              = 64
	longestName               = 64 // of a longer name, only the end counts
)

var (
	placeholderPattern = regexp.MustCompile(`^hidden-[0-9a-f]{1,16}-[0-9]{1,9}`)
	joinedLiterals     = regexp.MustCompile(`['"]\s*\+\s*['"]`)

	// unescape undoes what JSON, URLs and regular expressions do to an identity.
	unescape = strings.NewReplacer(`\/`, "/", `\\+`, "+", `\+`, "+", `\u002b`, "+", `\u002B`, "+", `\u002f`, "/", `\u002F`, "/",
		`\u003d`, "=", `\u003D`, "=", `\n`, "\n", "%2B", "+", "%2F", "/", "%3D", "=", "%3A", ":")
)

// seesIdentities reports whether the text of an identity can change the rule's verdict. A schema gets no identities, and
// the finished validators only compare them with each other.
func (r *Rule) seesIdentities() bool {
	return r.Module != "" || strings.Contains(r.CEL, "caller") ||
		slices.ContainsFunc(r.Checks, func(c Check) bool { return strings.Contains(c.CEL, "caller") })
}

// findMentions returns the mentions in the rule's expressions and settings, and in the code of its module.
func (r *Rule) findMentions(code []byte) (all []mention) {
	if !r.seesIdentities() {
		return nil
	}
	texts := []string{r.CEL, string(r.settings())}
	for _, check := range r.Checks {
		texts = append(texts, check.CEL)
	}
	all = slices.AppendSeq(all, mentionsIn(joinedLiterals.ReplaceAll([]byte(strings.Join(texts, "\n")), nil)))
	seen := make(map[mention]bool)
	for _, text := range [][]byte{code, bytes.ReplaceAll(code, []byte{0}, nil)} { // AssemblyScript has texts in UTF-16
		for m := range mentionsIn(text) {
			m.form = max(m.form, alone) // compilers put nothing between two texts
			if !seen[m] && (m.form == ofIdentity || isHash(m.hash)) {
				all, seen[m] = append(all, m), true
			}
		}
	}
	return all
}

// mentionsIn yields the mentions in a text, in linear time.
func mentionsIn(text []byte) iter.Seq[mention] {
	if bytes.IndexByte(text, '\\') >= 0 || bytes.IndexByte(text, '%') >= 0 {
		text = []byte(unescape.Replace(string(text)))
	}
	return func(yield func(mention) bool) {
		for start, end := 0, 0; start < len(text); start = end + 1 {
			for end = start; end < len(text) && isBase64(text[end]); {
				end++
			}
			if end == start || end-start < shortestHash && (start == 0 || text[start-1] != ':') {
				continue
			}
			for _, m := range mentionsAt(text, start, end) {
				if !yield(m) {
					return
				}
			}
		}
	}
}

// mentionsAt returns the ways to read text[start:end], which has only digits of base64, as a hash.
func mentionsAt(text []byte, start, end int) (all []mention) {
	before, form := bytes.TrimRight(text[:start], "\"':= \t"), alone
	name := lastWord(before)
	if string(text[len(before):start]) == ":" {
		form = afterName
		if bytes.HasSuffix(before[:len(before)-len(name)], []byte("digest:")) {
			form = ofIdentity
		}
	}
	add := func(hash []byte, form mentionForm) { all = append(all, mention{string(hash), string(name), form}) }
	if string(text[start:end]) == "hidden" {
		placeholder := placeholderPattern.Find(text[start:min(len(text), start+longestHash)])
		if placeholder != nil {
			add(placeholder, ofIdentity)
		}
		return all
	}
	digits, padding := end-start, len(text[end:])-len(bytes.TrimLeft(text[end:], "="))
	if digits+padding <= longestHash && (digits >= shortestHash || form == ofIdentity) {
		add(text[start:end+padding], form)
	}
	for _, size := range hashSizes {
		switch {
		case digits < size.digits || padding < size.padding:
		case size.padding == 0 && form >= afterName, digits == size.digits && padding > size.padding:
			add(text[start:start+size.digits+size.padding], form)
		case size.padding > 0 && digits > size.digits:
			add(text[end-size.digits:end+size.padding], inText)
		}
	}
	return all
}

// names yields the names to which the hash may belong. Without the scheme before it, a name has no clear beginning.
func (m mention) names(yield func(string) bool) {
	for i := range len(m.name) {
		if !yield(m.name[i:]) || m.form != afterName {
			return
		}
	}
}

// lastWord returns the end of a text that can be a name.
func lastWord(text []byte) []byte {
	text = text[max(len(text)-longestName, 0):]
	return text[bytes.LastIndexAny(text, "\x00\t\n \"',:=/")+1:]
}

func isBase64(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '+' || c == '/'
}

// isHash reports whether a text has the form of a whole hash.
func isHash(text string) bool {
	digits := len(strings.TrimRight(text, "="))
	_, err := base64.StdEncoding.Strict().DecodeString(text)
	return err == nil && slices.Contains(hashSizes, struct{ digits, padding int }{digits, len(text) - digits})
}
