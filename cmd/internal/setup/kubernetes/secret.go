package kubernetes

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net/http"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
)

// Secret is a secret in the namespace of a service account.
type Secret struct {
	Name  string
	Files map[string][]byte
}

// Create creates the secret, unless one has its name. It needs no right to read secrets.
func (s Secret) Create(ctx context.Context, server config.Kubernetes) (created bool, err error) {
	body, _ := json.Marshal(map[string]any{"metadata": map[string]string{"name": s.Name}, "data": s.Files}) // never fails
	a := api{Kubernetes: server, client: func(secure *tls.Config) *http.Client { return network.HTTPClient(ctx, secure) }}
	if err = a.call(ctx, http.MethodPost, "/api/v1", "secrets", body, &struct{}{}); errors.Is(err, errExists) {
		return false, nil
	}
	return err == nil, err
}
