package sasl

import (
	"crypto/md5"
	"slices"
)

// Secret is what a server needs of one password of an account.
type Secret struct {
	Hash       [md5.Size]byte // of the name, the realm and the password
	Credential string         // names the password; see [Exchange.Credential]
}

// Accounts returns the secrets of an account, and whether it exists. It must not wait.
type Accounts func(user string) (secrets []Secret, exists bool)

// secretsOf returns the secrets of an account, or else that of a user of the server.
func (s *Server) secretsOf(user string, accounts Accounts) (secrets []Secret, isAccount bool) {
	if accounts != nil {
		if secrets, isAccount = accounts(user); isAccount {
			return secrets, true
		}
	}
	if hash, known := s.secrets[user]; known {
		return []Secret{{Hash: hash}}, false
	}
	return nil, false
}

// Credential returns the name of the account's password with which the client has logged in. It is "" for other users.
func (e *Exchange) Credential() string { return e.matched.Credential }

// Accepts reports whether the password with which the client of an exchange has logged in is right for this server, and for
// the accounts as they are now.
func (s *Server) Accepts(e *Exchange) bool {
	secrets, _ := s.secretsOf(e.claimed, e.lookUp)
	return slices.Contains(secrets, e.matched)
}
