package sasl

import (
	"crypto/md5"
	"fmt"
	"strings"
)

// User is one who may log in.
type User struct {
	Name     string
	Password string
}

// ParseUsers reads users as "name:password", one each; the first colon ends the name, and blanks around both do not
// count. Empty texts, and ones that begin with #, are passed over. The error says which text is wrong, and never
// shows it.
func ParseUsers(texts []string) ([]User, error) {
	var users []User
	known := make(map[string]bool)
	for i, text := range texts {
		if text = strings.TrimSpace(text); text == "" || text[0] == '#' {
			continue
		}
		name, password, found := strings.Cut(text, ":")
		name, password = strings.TrimSpace(name), strings.TrimSpace(password)
		switch {
		case !found || name == "" || password == "":
			return nil, fmt.Errorf("user %d is not of the form name:password", i+1)
		case known[name]:
			return nil, fmt.Errorf("user %d: the name %q is there twice", i+1, name)
		}
		known[name] = true
		users = append(users, User{name, password})
	}
	return users, nil
}

// secret is all that the server needs of a password: the hash of name, realm and password.
type secret [md5.Size]byte
