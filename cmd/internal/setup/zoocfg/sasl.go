package zoocfg

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper/sasl"
	"github.com/grove-coordination/grove/cmd/internal/setup/imported"
)

const (
	loginConfig   = "java.security.auth.login.config"
	loginSection  = "zookeeper.sasl.serverconfig"
	superPassword = "zookeeper.SASLAuthenticationProvider.superPassword"
	userPrefix    = "user_"
	removeHost    = "zookeeper.kerberos.removeHostFromPrincipal"
	removeRealm   = "zookeeper.kerberos.removeRealmFromPrincipal"
	authToLocal   = "zookeeper.security.auth_to_local"
)

// saslUsers reads the users of DIGEST-MD5, and the keytab of Kerberos, from the file that Java's logins are configured with.
// They are options of the modules in the section Server, or in the section that sasl.serverconfig names.
func (t *translation) saslUsers() error {
	e, ok := t.take(loginConfig)
	if !ok {
		return nil
	}
	name := "Server"
	if section, ok := t.take(loginSection); ok {
		name = section.value
	}
	file, err := expand(strings.TrimPrefix(e.value, "="), t.javaProperty) // ==FILE on the command line: no other file
	if err != nil {
		return fmt.Errorf("%s: %s: %w", e.where, e.key, err)
	}
	if u, err := url.Parse(file); err == nil && u.Scheme == "file" {
		file = u.Path + u.Opaque
	}
	sections, err := readLogins(file, t.javaProperty)
	if err != nil {
		return fmt.Errorf("%s: %s: %w", e.where, e.key, err)
	}
	t.noteSections(sections, name)
	keytab := t.kerberos(sections[name])
	var users []string
	for _, option := range userOptions(sections[name]) {
		user, _ := strings.CutPrefix(option.key, userPrefix)
		if user == "super" {
			if password, replaced := t.take(superPassword); replaced {
				option.value = password.value
			}
		}
		text := user + ":" + option.value
		if known, err := sasl.ParseUsers([]string{text}); err != nil || len(known) != 1 || known[0] != (sasl.User{Name: user, Password: option.value}) {
			t.out.Notes = append(t.out.Notes, imported.Note{
				Where: option.where, Key: option.key, Text: "left out: Grove cannot have a user with such a name or password",
			})
			continue
		}
		users = append(users, text)
	}
	switch {
	case len(users) > 0:
		t.set("sasl.users", users, loginConfig)
	case !keytab:
		t.note(e, "left out: its section %s has neither users for DIGEST-MD5 nor a keytab for Kerberos", name)
	}
	return nil
}

// noteSections notes each section of the file of logins except the one for clients.
func (t *translation) noteSections(sections map[string][]loginOption, used string) {
	for _, name := range slices.Sorted(maps.Keys(sections)) {
		if options := sections[name]; name != used && len(options) > 0 {
			text := "left out: Grove takes its logins only from the section " + used
			t.out.Notes = append(t.out.Notes, imported.Note{Where: options[0].where, Key: name, Text: text})
		}
	}
}

// kerberos translates the keytab in a section, and how users are named. It reports whether there is a keytab.
func (t *translation) kerberos(section []loginOption) bool {
	options := map[string]string{}
	for _, option := range section {
		options[strings.ToLower(option.key)] = option.value
	}
	keytab := strings.TrimPrefix(options["keytab"], "file:")
	if keytab == "" {
		return false
	}
	t.set("kerberos.keytab", keytab, loginConfig)
	if name := options["principal"]; name != "" && name != "*" {
		t.set("kerberos.principal", name, loginConfig)
	}
	for _, part := range []struct{ key, from string }{{"kerberos.remove_host", removeHost}, {"kerberos.remove_realm", removeRealm}} {
		if remove, ok := t.truth(part.from); ok {
			t.set(part.key, remove, strings.TrimPrefix(part.from, prefix))
		}
	}
	if rules, ok := t.take(authToLocal); ok {
		t.set("kerberos.auth_to_local", rules.value, strings.TrimPrefix(authToLocal, prefix))
	}
	return true
}

// userOptions are the users of all modules of a section. The last option counts for a user who is there twice.
func userOptions(section []loginOption) (users []loginOption) {
	places := make(map[string]int)
	for _, option := range section {
		if !strings.HasPrefix(option.key, userPrefix) {
			continue
		}
		if i, twice := places[option.key]; twice {
			users[i] = option
		} else {
			places[option.key], users = len(users), append(users, option)
		}
	}
	return users
}

// javaProperty is a system property of Java, as far as the arguments and the configuration file set it.
func (t *translation) javaProperty(name string) (string, bool) {
	if name == "/" || name == "file.separator" {
		return "/", true
	}
	e, ok := t.get(name)
	return e.value, ok && !readsItself(name)
}
