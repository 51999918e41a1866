package health

import (
	"crypto/tls"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// Certificates knows the certificates and the authorities that a server uses. Like the ports, it follows their files.
// The zero value knows none. Many goroutines may use it.
type Certificates struct {
	sources atomic.Pointer[[]certificateSource]
}

// A certificateSource describes the certificates of one setting.
type certificateSource func() (doctor.Certificate, error)

// Load reads the files of a configuration. The server calls it at the start and after each reload. It skips a
// file that it cannot read, because the part that needs the file reports that.
func (c *Certificates) Load(cfg *config.Config) {
	var sources []certificateSource
	for _, f := range doctor.CertificateFiles(cfg) {
		if source, err := openSource(f); err == nil {
			sources = append(sources, source)
		}
	}
	c.sources.Store(&sources)
}

func openSource(f doctor.CertificateFile) (certificateSource, error) {
	if f.Key != "" {
		current, err := zookeeper.CertificateFiles(f.File, f.Key, slog.New(slog.DiscardHandler))
		return func() (doctor.Certificate, error) { return describePair(f.Setting, current) }, err
	}
	authorities, err := pemfile.NewAuthorityReloader(f.File, slog.New(slog.DiscardHandler))
	return func() (doctor.Certificate, error) {
		return doctor.Authorities(f.Setting, authorities.List(), time.Now()), nil
	}, err
}

func describePair(setting string, current func(*tls.ClientHelloInfo) (*tls.Certificate, error)) (doctor.Certificate, error) {
	pair, err := current(nil)
	if err != nil {
		return doctor.Certificate{}, err
	}
	return doctor.KeyPair(setting, pair)
}

// List returns, for each setting, the certificate that ends first.
func (c *Certificates) List() (list []doctor.Certificate) {
	if sources := c.sources.Load(); sources != nil {
		for _, source := range *sources {
			if certificate, err := source(); err == nil {
				list = append(list, certificate)
			}
		}
	}
	return list
}
