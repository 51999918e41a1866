package modulefile

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/wasm"
)

const (
	maxSize   = 8 << 20 // bytes of a module, as in a server
	fetchTime = 2 * time.Minute
)

// pinned splits an address into the place and the SHA-256.
var pinned = regexp.MustCompile(`^(.+)@sha256:([0-9a-fA-F]{64})$`)

// IsAddress reports whether a name is a URL or an address in a registry, and not a file.
func IsAddress(name string) bool { return strings.Contains(name, "://") }

// Read returns the module in a file, at https://HOST/PATH@sha256:DIGEST, or at oci://HOST/REPOSITORY@sha256:DIGEST. The
// digest of a URL is that of the module. In a registry it is that of the manifest. Read refuses a module for another
// host, which a server might only call too large.
func Read(ctx context.Context, name string) ([]byte, error) {
	code, err := readAny(ctx, name)
	if err != nil {
		return nil, err
	}
	if err := wasm.CheckHost(code); err != nil {
		return nil, fmt.Errorf("the module cannot run: %w", err)
	}
	return code, nil
}

func readAny(ctx context.Context, name string) ([]byte, error) {
	if !IsAddress(name) {
		return os.ReadFile(name)
	}
	place, digest := name, ""
	if parts := pinned.FindStringSubmatch(name); parts != nil {
		place, digest = parts[1], strings.ToLower(parts[2])
	}
	address, err := url.Parse(place)
	if err != nil {
		return nil, errors.New("the address of the module is not a valid URL")
	}
	ctx, cancel := context.WithTimeout(ctx, fetchTime)
	defer cancel()
	code, err := fetch(ctx, address, digest)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("the download takes longer than %v", fetchTime)
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err // it repeats the address, with a token if the query has one
	}
	if err != nil {
		return nil, fmt.Errorf("%s://%s%s: %w", address.Scheme, address.Host, address.Path, err)
	}
	return code, nil
}

func fetch(ctx context.Context, address *url.URL, digest string) ([]byte, error) {
	switch {
	case address.Scheme != "oci" && address.Scheme != "https" && address.Scheme != "http":
		return nil, errors.New("an address must begin with oci://, https:// or http://")
	case digest == "":
		return nil, errors.New("the address must end with @sha256: and the 64 digits of its digest")
	case address.Scheme == "oci":
		return pull(ctx, address, digest)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return nil, err
	}
	response, err := network.DownloadClient(ctx).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, network.NameProxy(response.Request.URL, fmt.Errorf("the server answers %s", response.Status))
	}
	return readPinned(response.Body, digest)
}

// readPinned returns all bytes of a download if they have the digest.
func readPinned(from io.Reader, digest string) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(from, maxSize+1))
	if err != nil {
		return nil, err
	}
	if len(data) > maxSize {
		return nil, fmt.Errorf("the download is larger than %d MiB, the limit of a module", maxSize>>20)
	}
	if got := fmt.Sprintf("%x", sha256.Sum256(data)); got != digest {
		return nil, fmt.Errorf("the download has the digest sha256:%s, and should have sha256:%s", got, digest)
	}
	return data, nil
}
