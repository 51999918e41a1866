package modulefile

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2/errdef"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
	"oras.land/oras-go/v2/registry/remote/credentials"
	"oras.land/oras-go/v2/registry/remote/errcode"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
)

// pull returns the module of the manifest with this digest. It logs in as Docker's configuration says.
func pull(ctx context.Context, address *url.URL, digest string) ([]byte, error) {
	if address.User != nil {
		return nil, errors.New("the address cannot have a login: use 'docker login'")
	}
	repository, err := remote.NewRepository(address.Host + address.Path + "@sha256:" + digest)
	if err != nil {
		return nil, err
	}
	repository.Client = &auth.Client{Client: network.DownloadClient(ctx), Cache: auth.NewCache(), Credential: dockerLogin}
	code, err := pullFrom(ctx, repository, digest)
	if errors.Is(err, http.ErrSchemeMismatch) && isLoopback(address.Hostname()) {
		repository.PlainHTTP = true
		code, err = pullFrom(ctx, repository, digest)
	}
	answer, answered := errors.AsType[*errcode.ErrorResponse](err)
	switch {
	case errors.Is(err, auth.ErrBasicCredentialNotFound),
		answered && (answer.StatusCode == http.StatusUnauthorized || answer.StatusCode == http.StatusForbidden):
		return nil, fmt.Errorf("the registry refuses access: it needs a login that may pull this module, from 'docker login %s' or DOCKER_CONFIG", address.Host)
	case errors.Is(err, errdef.ErrNotFound):
		return nil, errors.New("the registry has no such module: the digest must be that of a manifest in this repository")
	}
	return code, err
}

// dockerLogin returns the login for a registry. Only a registry that asks for one makes the command read the configuration.
func dockerLogin(ctx context.Context, host string) (auth.Credential, error) {
	store, err := credentials.NewStoreFromDocker(credentials.StoreOptions{})
	if err != nil {
		return auth.EmptyCredential, err
	}
	return credentials.Credential(store)(ctx, host)
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

func pullFrom(ctx context.Context, repository *remote.Repository, digest string) ([]byte, error) {
	_, body, err := repository.FetchReference(ctx, "sha256:"+digest)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	manifest, err := readPinned(body, digest)
	if err != nil {
		return nil, err
	}
	layer, err := moduleLayer(manifest)
	if err != nil {
		return nil, err
	}
	blob, err := repository.Fetch(ctx, layer)
	if err != nil {
		return nil, err
	}
	defer blob.Close()
	return readPinned(blob, layer.Digest.Encoded())
}

// moduleLayer returns the layer of a manifest that has the module. Tools differ in its media type, and 'oras push' gives
// every file that of an archive, so the name of the file counts too.
func moduleLayer(text []byte) (ocispec.Descriptor, error) {
	var manifest ocispec.Manifest
	if err := json.Unmarshal(text, &manifest); err != nil {
		return ocispec.Descriptor{}, fmt.Errorf("cannot read the manifest: %w", err)
	}
	layers := slices.DeleteFunc(manifest.Layers, func(layer ocispec.Descriptor) bool {
		return !strings.Contains(layer.MediaType, "wasm") && !strings.HasSuffix(layer.Annotations[ocispec.AnnotationTitle], ".wasm")
	})
	if len(layers) != 1 {
		return ocispec.Descriptor{}, fmt.Errorf("the manifest must have one layer of the type application/wasm, and has %d", len(layers))
	}
	return layers[0], layers[0].Digest.Validate()
}
