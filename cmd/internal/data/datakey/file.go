package datakey

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// A key file is text. A # begins a comment. Exactly one line begins with "encrypt":
//
//	encrypt KEY   this key encrypts and decrypts; a line with only a key means the same
//	encrypt none  nothing is encrypted any more
//	decrypt KEY   this key only decrypts
const (
	wordEncrypt = "encrypt"
	wordDecrypt = "decrypt"
	wordNone    = "none"
)

// line is a line of a key file.
type line struct {
	encrypts bool
	key      *key // nil for "encrypt none", and for a line without words
}

func parseLine(text string) (l line, err error) {
	text, _, _ = strings.Cut(text, "#")
	var words []string
	for word := range strings.FieldsSeq(text) {
		if word = textfile.Trim(word); word != "" {
			words = append(words, word)
		}
	}
	if len(words) == 1 && strings.HasPrefix(words[0], keyPrefix) {
		words = []string{wordEncrypt, words[0]}
	}
	switch {
	case len(words) == 0:
		return l, nil
	case strings.HasPrefix(words[0], "AGE-SECRET-KEY-"):
		return l, errors.New("this is an age identity, which only opens backups (--identity): 'grove key new' makes a key")
	case len(words) != 2 || words[0] != wordEncrypt && words[0] != wordDecrypt:
		return l, errors.New("a line must be 'encrypt KEY', 'decrypt KEY' or 'encrypt none': 'grove key new' makes a key file")
	}
	if l.encrypts = words[0] == wordEncrypt; !l.encrypts || words[1] != wordNone {
		l.key, err = parseKey(words[1])
	}
	return l, err
}

// Parse returns the keys in the content of a key file. Its errors begin with name.
func Parse(name string, content []byte) (*Keyring, error) {
	text, err := textfile.Decode(name, content)
	if err != nil {
		return nil, err
	}
	r, decided := new(Keyring), false
	for i, text := range strings.Split(text, "\n") {
		l, err := parseLine(text)
		if err == nil && l.encrypts && decided {
			err = errors.New("only one line can say 'encrypt': write 'decrypt' before the older keys")
		}
		if err == nil && l.key != nil {
			err = r.add(l)
		}
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, i+1, err)
		}
		decided = decided || l.encrypts
	}
	switch {
	case len(r.IDs()) == 0:
		return nil, fmt.Errorf("%s has no key", name)
	case !decided:
		return nil, fmt.Errorf("%s has no key that encrypts: write 'encrypt' before one, or add the line 'encrypt none'", name)
	}
	return r, nil
}

func (r *Keyring) add(l line) error {
	c, err := newCiphers(l.key)
	switch {
	case err != nil:
		return err
	case r.HasKey(c.id):
		return fmt.Errorf("the file has key %s twice", c.id)
	case l.encrypts:
		r.current = c
	default:
		r.older = append(r.older, c)
	}
	return nil
}

// Generate returns the content of a key file with a new key.
func Generate() []byte {
	return []byte("# Keys of Grove. Without them, encrypted data folders and backups cannot be read.\n" + newKeyLine() + "\n")
}

func newKeyLine() string {
	return fmt.Sprintf("%s %s # %s", wordEncrypt, newKey().text(), time.Now().UTC().Format(time.DateOnly))
}

// Rotate returns the content of a key file in which a new key encrypts, and all earlier keys decrypt.
func Rotate(name string, content []byte) ([]byte, error) { return retire(name, content, newKeyLine()) }

// TurnOff returns the content of a key file in which no key encrypts, and all keys decrypt.
func TurnOff(name string, content []byte) ([]byte, error) {
	return retire(name, content, wordEncrypt+" "+wordNone)
}

// retire puts next in the place of the line that encrypts, and keeps the key of that line below it. Comments stay.
func retire(name string, content []byte, next string) ([]byte, error) {
	if _, err := Parse(name, content); err != nil {
		return nil, err
	}
	text, _ := textfile.Decode(name, content) // Parse has checked the text and its lines
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	for i, old := range lines {
		l, _ := parseLine(old)
		if !l.encrypts {
			continue
		}
		lines[i] = next
		if l.key != nil {
			lines[i] += "\n" + wordDecrypt + " " + l.key.text()
		}
		if _, comment, ok := strings.Cut(old, "#"); ok {
			lines[i] += " #" + comment
		}
	}
	return []byte(strings.Join(lines, "\n") + "\n"), nil
}
