package zoocfg

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/setup/imported"
	"github.com/grove-coordination/grove/cmd/internal/setup/keystore"
	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// ConvertStores has the translation convert the key stores of Java to PEM files whose names begin with base. Without it, the
// translation leaves such stores out.
func (s *Source) ConvertStores(base string) { s.pemBase = base }

// store is the property of a key store, without .location, .type or .password.
type store struct {
	name string
	file string // end of the name of the PEM file
	keys bool   // has the key of this server, and not the certificates of others
}

// pem is the PEM file of a key store: the store itself, or the file to which it is converted. It is "" if there is none.
func (t *translation) pem(s store) string {
	location, ok := t.take(s.name + ".location")
	if !ok || location.value == "" {
		t.leaveOut(s, "there is no "+strings.TrimPrefix(s.name, prefix)+".location")
		return ""
	}
	kind, told := t.take(s.name + ".type")
	isPEM := strings.EqualFold(kind.value, "PEM")
	if !told || kind.value == "" {
		isPEM = strings.HasSuffix(location.value, ".pem")
	}
	password, err := t.password(s)
	switch {
	case err != nil:
		t.note(location, "left out: %v", err)
	case isPEM && password != "" && s.keys:
		t.note(location, "left out: Grove reads only keys that are not encrypted; decrypt it with openssl pkey")
	case isPEM:
		return location.value
	case t.pemBase == "":
		t.note(location, "left out: Grove reads only PEM; with --output, the command converts the file")
	default:
		return t.convert(s, location, password)
	}
	return ""
}

// leaveOut notes the keys of a store that the configuration does not use, unless they have a reason already. It also drops
// the store's converted file.
func (t *translation) leaveOut(s store, why string) {
	for _, e := range t.entries {
		if strings.HasPrefix(e.name, s.name+".") && !strings.HasPrefix(t.why[e], "left out") {
			t.note(e, "left out: %s", why)
		}
	}
	t.out.Files = slices.DeleteFunc(t.out.Files, func(f imported.File) bool { return f.Name == t.pemName(s) })
}

// pemName returns the name of the file to which a store is converted.
func (t *translation) pemName(s store) string { return fmt.Sprintf("%s-%s.pem", t.pemBase, s.file) }

// password is that of a key store. It is never printed, and the PEM files of Grove need none.
func (t *translation) password(s store) (string, error) {
	password, ok := t.get(s.name + ".password")
	if ok {
		t.note(password, "left out: Grove reads files without a password")
	}
	file, ok := t.get(s.name + ".passwordPath")
	if !ok || file.value == "" {
		return password.value, nil
	}
	t.note(file, "left out: Grove reads files without a password")
	return textfile.ReadValue(file.value)
}

// convert makes a PEM file of a key store.
func (t *translation) convert(s store, location entry, password string) string {
	data, err := os.ReadFile(location.value)
	if err == nil {
		read := keystore.Authorities
		if s.keys {
			read = keystore.Identity
		}
		data, err = read(data, password)
	}
	if err != nil {
		t.note(location, "left out: it cannot be converted to PEM: %v", err)
		return ""
	}
	name := t.pemName(s)
	t.out.Files = append(t.out.Files, imported.File{Name: name, Text: data})
	t.note(location, "converted to %s, which Grove reads; convert it again when a certificate is renewed", name)
	return name
}
