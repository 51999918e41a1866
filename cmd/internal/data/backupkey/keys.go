// Package backupkey chooses the cipher of a backup. cmd/grove/manual/encryption.md describes the choices for operators.
//
// A backup is encrypted with a key of package datakey. That is either the operator's key, or a new one that age encrypts for
// public keys and that only the backup itself keeps. A [Label] in the file says which. Package offline has the formats.
package backupkey

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// Error reports a wrong or missing key. It says nothing about damage.
type Error string

// Error implements error.
func (e Error) Error() string { return string(e) }

// Refusal returns the error for encrypted data that a command would write in clear text without --clear-text.
func Refusal(what string) error {
	return Error(what + " is encrypted, and the backup would not be: add --key-file, --config or --recipient, or else --clear-text")
}

// Keys holds what a command has to encrypt and decrypt with. The zero value reads and writes only clear text.
type Keys struct {
	Ring       *datakey.Keyring // reads data folders and backups, and encrypts new ones; may be nil
	Recipients []Recipient      // new backups are encrypted for them, and not with Ring
	Identities []age.Identity   // read what was encrypted for their recipients
	ClearText  bool             // the operator wants nothing to be encrypted

	// Member, unless it is nil, replaces Ring for data directories. Its ring also reads backups.
	Member *Member

	// OnClearText, unless it is nil, gets the name of each file of a backup that is read and was not encrypted.
	OnClearText func(file string)

	made map[string]disk.Cipher // by Label.Wrapped; nil unless Remembering has returned these keys
}

// Member has the keys of a member, if the operator has named other keys for backups.
type Member struct {
	Ring *datakey.Keyring // nil if the member does not encrypt its data
}

// DataRing returns the keys of data directories. It may return nil.
func (k Keys) DataRing() *datakey.Keyring {
	if k.Member != nil {
		return k.Member.Ring
	}
	return k.Ring
}

// Remembering returns keys that can decrypt what they have themselves encrypted for public keys, without a private key. They
// are for one goroutine and one file.
func (k Keys) Remembering() Keys {
	k.made = make(map[string]disk.Cipher)
	return k
}

// Label says how a part of a backup is encrypted. It is no secret.
type Label struct {
	Name    string `json:"name"`              // see Keys.Name
	Key     string `json:"key,omitempty"`     // the ID of the operator's key
	Wrapped []byte `json:"wrapped,omitempty"` // or a key file, which age has encrypted
}

// Decided reports whether the operator has said how to write a backup, be it in clear text.
func (k Keys) Decided() bool { return k.Ring != nil || len(k.Recipients) > 0 || k.ClearText }

// Name returns what new backups are encrypted for, such as "key 1a2b3c4d". It returns "" for clear text.
func (k Keys) Name() string {
	switch {
	case k.ClearText:
		return ""
	case len(k.Recipients) > 0:
		var names []string
		for _, r := range k.Recipients {
			names = append(names, r.name)
		}
		return "public key " + strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
	case k.Ring.KeyID() != "":
		return "key " + k.Ring.KeyID()
	}
	return ""
}

// FolderCipher returns the cipher for a new data folder, or nil for clear text.
func (k Keys) FolderCipher() disk.Cipher {
	if k.ClearText || k.DataRing().KeyID() == "" {
		return nil
	}
	return k.DataRing()
}

// NewCipher returns the cipher for a new part of a backup, and its label. Name must not be "".
func (k Keys) NewCipher() (disk.Cipher, Label, error) {
	if len(k.Recipients) == 0 {
		return k.Ring, Label{Name: k.Name(), Key: k.Ring.KeyID()}, nil
	}
	var recipients []age.Recipient
	for _, r := range k.Recipients {
		recipients = append(recipients, r.key)
	}
	file := datakey.Generate()
	encrypted, err := age.EncryptReader(bytes.NewReader(file), recipients...)
	if err != nil {
		return nil, Label{}, err
	}
	wrapped, err := io.ReadAll(encrypted)
	if err != nil {
		return nil, Label{}, err
	}
	ring, err := datakey.Parse("new key", file)
	if err == nil && k.made != nil {
		k.made[string(wrapped)] = ring
	}
	return ring, Label{Name: k.Name(), Wrapped: wrapped}, err
}

// Cipher returns the cipher that decrypts what has a label. Its error is an [Error] if the key is missing; any other means
// that the label is damaged.
func (k Keys) Cipher(l Label) (disk.Cipher, error) {
	switch {
	case k.made[string(l.Wrapped)] != nil:
		return k.made[string(l.Wrapped)], nil
	case l.Wrapped != nil:
		return k.unwrap(l)
	case k.DataRing() != nil && k.DataRing().HasKey(l.Key):
		return k.DataRing(), nil
	case k.Ring == nil:
		return nil, Error("it is encrypted for " + l.Name + ": add --key-file, --key-command or --config")
	case !k.Ring.HasKey(l.Key):
		return nil, Error(fmt.Sprintf("it is encrypted for %s, and the key file has only %s", l.Name, k.Ring))
	}
	return k.Ring, nil
}

func (k Keys) unwrap(l Label) (disk.Cipher, error) {
	if len(k.Identities) == 0 {
		return nil, Error("it is encrypted for " + l.Name + ": add --identity with the file of the private key")
	}
	decrypted, err := age.Decrypt(bytes.NewReader(l.Wrapped), k.Identities...)
	if _, wrong := errors.AsType[*age.NoIdentityMatchError](err); wrong {
		return nil, Error("it is encrypted for " + l.Name + ", and --identity has another key")
	}
	if err != nil {
		return nil, err
	}
	file, err := datakey.Read("its key", decrypted)
	if err != nil {
		return nil, err
	}
	return datakey.Parse("its key", file)
}
