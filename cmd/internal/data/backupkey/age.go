package backupkey

import (
	"errors"
	"fmt"
	"strings"

	"filippo.io/age"

	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// nameLength is how many characters of a public key a backup shows. They tell it from others, and are too few to encrypt
// for it.
const nameLength = 20

// Recipient is a public key of age.
type Recipient struct {
	key  age.Recipient
	name string
}

// GenerateIdentity returns the content of a file with a new private key of age, and its public key.
func GenerateIdentity() (file []byte, recipient string, err error) {
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		return nil, "", err
	}
	recipient = identity.Recipient().String()
	return fmt.Appendf(nil, "# public key: %s\n%s\n", recipient, identity), recipient, nil
}

// ParseRecipients returns the public key in a text, or for @FILE those in that file.
func ParseRecipients(value string) ([]Recipient, error) {
	if name, ok := strings.CutPrefix(value, "@"); ok {
		return parseFile(name, parseRecipient)
	}
	r, err := parseRecipient(textfile.Trim(value))
	return []Recipient{r}, err
}

// parseRecipient reads a public key. Its error does not show the text, which can be a secret that was given by mistake.
func parseRecipient(text string) (r Recipient, err error) {
	switch {
	case strings.HasPrefix(text, "AGE-SECRET-KEY-"):
		return r, errors.New("this is a private key: give its public key, which begins with age1")
	case strings.HasPrefix(text, "age1pq1"):
		r.key, err = age.ParseHybridRecipient(text)
	case strings.HasPrefix(text, "age1"):
		//lint:ignore SA1019 most keys that operators have are of this kind
		r.key, err = age.ParseX25519Recipient(text)
	default:
		return r, errors.New("a public key begins with age1, and the name of a file with @")
	}
	if err != nil {
		return r, errors.New("the public key is cut off or was changed, or it needs a plugin of age")
	}
	r.name = text[:nameLength] + "..."
	return r, nil
}

// ReadIdentities returns the private keys in a file.
func ReadIdentities(name string) ([]age.Identity, error) {
	return parseFile(name, func(line string) (age.Identity, error) {
		found, err := age.ParseIdentities(strings.NewReader(line))
		switch {
		case err == nil:
			return found[0], nil
		case strings.HasPrefix(line, "AGE-SECRET-KEY-"):
			return nil, errors.New("the private key is cut off or was changed")
		}
		return nil, errors.New("a private key begins with AGE-SECRET-KEY-: 'grove key new --identity' makes one")
	})
}

// parseFile parses each line of a file that is neither empty nor a comment.
func parseFile[T any](name string, parse func(line string) (T, error)) (all []T, err error) {
	content, err := datakey.ReadFile(name)
	if err != nil {
		return nil, err
	}
	text, err := textfile.Decode(name, content)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		if line = textfile.Trim(line); line == "" {
			continue
		}
		parsed, err := parse(line)
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w", name, i+1, err)
		}
		all = append(all, parsed)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s has no key", name)
	}
	return all, nil
}
