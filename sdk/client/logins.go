package client

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// SecretFile returns a function for [Config.RenewAuth] that reads the secret of a scheme from a file, such as the token
// that Kubernetes replaces in a pod. White space around the secret does not count.
func SecretFile(scheme, file string) func() ([]Credential, error) {
	return func() ([]Credential, error) {
		secret, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		if secret = bytes.TrimSpace(secret); len(secret) == 0 { // as while a program writes it
			return nil, fmt.Errorf("%s: the file is empty", file)
		}
		return []Credential{{Scheme: scheme, Secret: secret}}, nil
	}
}

// minBrokenRounds is how many rounds in a row must break off during the login before the client gives up.
const minBrokenRounds = 3

// errReplaced says that a server has refused credentials which were replaced meanwhile.
var errReplaced = errors.New("the secret was replaced during the login")

// logins has the credentials of a session, and decides when they are of no more use. It belongs to a dialer.
type logins struct {
	current []Credential
	source  func() ([]Credential, error) // may be nil
	unread  error                        // the last error of source

	accepted bool // a server has accepted credentials before
	replaced bool // the last round has ended with errReplaced

	broken       bool      // in this round, a server has given the session and no answer to the login
	brokenRounds int       // such rounds in a row
	brokenSince  time.Time // the end of the first of them
}

// renew asks the source for the credentials. It fails only if there are none to send.
func (l *logins) renew() error {
	if l.source == nil {
		return nil
	}
	next, err := l.source()
	if l.unread = err; err == nil {
		l.current = next
	} else if len(l.current) == 0 && !l.accepted {
		return fmt.Errorf("%w: %w", sdk.CodeAuthFailed, err)
	}
	return nil
}

func (l *logins) hasAccount() bool {
	return slices.ContainsFunc(l.current, func(a Credential) bool { return a.Scheme == sdk.SchemeAccount })
}

// send sends the credentials that a server checks, on a connection that has its session and nothing else on its way.
func (l *logins) send(line *patient, frames *wire.Reader) (err error) {
	for _, a := range l.current {
		switch {
		case a.Scheme == schemeSASL:
			err = logInSASL(line, frames, a.Secret)
		case a.isChecked():
			err = logInAccount(line, frames, a)
		}
		if l.accepted && errors.Is(err, sdk.CodeAuthFailed) {
			return fmt.Errorf("%w: %w", sdk.ErrRevoked, err)
		} else if err != nil {
			l.broken = true
			return err
		}
	}
	l.accepted = true
	return nil
}

// endRound returns the error of a round through the servers as the dialer must take it. A refusal is not final if the secret
// has changed since it was read. Logins that break off become final after the session's timeout, because each of them
// renews the session, whose ephemeral nodes would stay for ever.
func (l *logins) endRound(err error, timeout time.Duration) error {
	broken, replaced := l.broken, l.replaced
	l.broken, l.replaced = false, false
	if errors.Is(err, sdk.CodeAuthFailed) || errors.Is(err, sdk.CodeAuthRequired) {
		refused := l.current
		_ = l.renew() // unread has the error
		l.replaced = !replaced && !slices.EqualFunc(refused, l.current, sameCredential)
		if l.replaced {
			return errReplaced
		} else if l.unread != nil {
			return fmt.Errorf("%w; the next secret cannot be read: %w", err, l.unread)
		}
		return err
	}
	if err == nil || !broken || !l.accepted {
		l.brokenRounds = 0
		return err
	}
	if l.brokenRounds == 0 {
		l.brokenSince = time.Now()
	}
	l.brokenRounds++
	if l.brokenRounds >= minBrokenRounds && time.Since(l.brokenSince) > timeout {
		return fmt.Errorf("%w: no login has succeeded for %v: %w", sdk.CodeAuthFailed, timeout, err)
	}
	return err
}

func sameCredential(a, b Credential) bool {
	return a.Scheme == b.Scheme && bytes.Equal(a.Secret, b.Secret)
}
