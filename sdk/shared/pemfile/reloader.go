package pemfile

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"os"
	"sync"
)

// Reloader holds a certificate chain and its key, and reads their files again when they change. So a renewal needs no
// restart. It looks at the files when a handshake asks for the certificate.
type Reloader struct{ pair *followed[*tls.Certificate] }

// NewReloader reads the files for the first time.
func NewReloader(certFile, keyFile string, log *slog.Logger) (*Reloader, error) {
	pair, err := follow(log, []string{certFile, keyFile}, func() (*tls.Certificate, error) {
		pair, err := KeyPair(certFile, keyFile)
		return &pair, err
	})
	if err != nil {
		return nil, err
	}
	return &Reloader{pair}, nil
}

// Certificate returns the current pair. If the files have changed and cannot be read, as when only one of them was replaced
// so far, it logs the reason and returns the last good pair.
func (r *Reloader) Certificate() *tls.Certificate {
	return r.pair.current("the TLS certificate cannot be read again: the old one stays in use")
}

// AuthorityReloader works like Reloader, for a file of authorities.
type AuthorityReloader struct{ file *followed[authorities] }

type authorities struct {
	list []*x509.Certificate
	pool *x509.CertPool
}

// NewAuthorityReloader reads the file for the first time.
func NewAuthorityReloader(file string, log *slog.Logger) (*AuthorityReloader, error) {
	f, err := follow(log, []string{file}, func() (authorities, error) {
		list, err := Certificates(file)
		return authorities{list, poolOf(list)}, err
	})
	if err != nil {
		return nil, err
	}
	return &AuthorityReloader{f}, nil
}

const authoritiesStay = "the TLS authorities cannot be read again: the old ones stay in use"

// Pool returns the current authorities, or the last good ones.
func (r *AuthorityReloader) Pool() *x509.CertPool { return r.file.current(authoritiesStay).pool }

// List returns the authorities of Pool, in the order of the file. The list must not be changed.
func (r *AuthorityReloader) List() []*x509.Certificate { return r.file.current(authoritiesStay).list }

// ForClient returns a copy of a server's configuration that checks a client against the current authorities. On a nil
// reloader it returns a plain copy.
func (r *AuthorityReloader) ForClient(config *tls.Config) *tls.Config {
	config = config.Clone()
	if r != nil {
		config.ClientCAs = r.Pool()
	}
	return config
}

// followed holds a value that is parsed from files.
type followed[T any] struct {
	files []string
	parse func() (T, error)
	log   *slog.Logger

	mu    sync.Mutex // guards the fields below
	value T
	seen  string // the fingerprint of the files at the last attempt to parse them
}

func follow[T any](log *slog.Logger, files []string, parse func() (T, error)) (f *followed[T], err error) {
	f = &followed[T]{files: files, parse: parse, log: log, seen: fingerprint(files)}
	f.value, err = parse()
	return f, err
}

// current parses the files if they have changed, and returns the last good value. It warns once for each state of the files.
func (f *followed[T]) current(warning string) T {
	f.mu.Lock()
	defer f.mu.Unlock()
	if now := fingerprint(f.files); now != f.seen {
		f.seen = now
		if value, err := f.parse(); err != nil {
			f.log.Warn(warning, "error", err)
		} else {
			f.value = value
		}
	}
	return f.value
}

// fingerprint hashes the content of files, because a renewal can keep their size and time. It leaves out a pipe, which can
// be read only once.
func fingerprint(files []string) string {
	sum := sha256.New()
	for _, name := range files {
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
			text, _ := os.ReadFile(name) // parse reports the error
			sum.Write(text)
		}
	}
	return string(sum.Sum(nil))
}
