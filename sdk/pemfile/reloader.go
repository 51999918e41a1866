package pemfile

import (
	"crypto/tls"
	"log/slog"
	"os"
	"sync"
	"time"
)

// Reloader holds a certificate chain and its key, and reads their files again when they change. So a renewal needs no
// restart. It looks at the files when a handshake asks for the certificate.
type Reloader struct {
	certFile, keyFile string
	log               *slog.Logger

	mu   sync.Mutex // guards the fields below
	pair *tls.Certificate
	seen [2]fileState // of both files at the last attempt to read them
}

// fileState changes when a file is written.
type fileState struct {
	modified time.Time
	size     int64
}

// NewReloader reads the files for the first time.
func NewReloader(certFile, keyFile string, log *slog.Logger) (*Reloader, error) {
	r := &Reloader{certFile: certFile, keyFile: keyFile, log: log}
	if err := r.reload(); err != nil {
		return nil, err
	}
	return r, nil
}

// Certificate returns the current pair. If the files have changed and cannot be read, as when only one of them was replaced
// so far, it logs the reason and returns the last good pair.
func (r *Reloader) Certificate() *tls.Certificate {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.reload(); err != nil {
		r.log.Warn("the TLS certificate cannot be read again: the old one stays in use", "error", err)
	}
	return r.pair
}

// reload reads the files if they have changed. So it reports an error only once for each state of the files.
func (r *Reloader) reload() error {
	var now [2]fileState
	for i, name := range []string{r.certFile, r.keyFile} {
		if info, err := os.Stat(name); err == nil {
			now[i] = fileState{info.ModTime(), info.Size()}
		}
	}
	if r.pair != nil && now == r.seen {
		return nil
	}
	r.seen = now
	pair, err := KeyPair(r.certFile, r.keyFile)
	if err != nil {
		return err
	}
	r.pair = &pair
	return nil
}
