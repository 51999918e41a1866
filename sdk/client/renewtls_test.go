package client

import (
	"crypto/tls"
	"io/fs"
	"testing"
)

func TestHandshakesUseTheLastTLSThatCouldBeRead(t *testing.T) {
	var file *tls.Config // nil while it is missing
	config := Config{Servers: []string{"server:2281"}, RenewTLS: func() (*tls.Config, error) {
		if file == nil {
			return nil, fs.ErrNotExist
		}
		return file, nil
	}}
	if _, err := config.withDefaults(); err == nil {
		t.Error("with only RenewTLS, the client would connect without TLS")
	}
	first, second := new(tls.Config), new(tls.Config)
	config.TLS = first
	d := newDialer(config, nil)
	for i, step := range []struct{ file, want *tls.Config }{{nil, first}, {second, second}, {nil, second}} {
		file = step.file
		if d.currentTLS() != step.want {
			t.Errorf("handshake %d has the wrong configuration", i+1)
		}
	}
}
