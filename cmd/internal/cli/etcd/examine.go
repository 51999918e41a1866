package etcd

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd"
)

const (
	maxPageBytes = 16 << 20
	portTimeout  = 10 * time.Second
)

// page returns what the store serves by HTTP at a path, or nothing if it has no such page. It follows no redirect.
func (e endpoint) page(ctx context.Context, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, e.fullURL()+path, nil)
	if err != nil {
		return nil, err
	}
	response, err := (&http.Transport{TLSClientConfig: e.tls, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return io.ReadAll(io.LimitReader(response.Body, maxPageBytes))
	case http.StatusNotFound:
		return nil, nil
	}
	return nil, fmt.Errorf("%s answers %s", path, response.Status)
}

// port finds out how the store is protected, by one read without the login and without the certificate.
func (e endpoint) port(ctx context.Context) (etcd.Port, error) {
	stranger := endpoint{url: e.url, tls: e.tls.Clone()}
	if stranger.tls != nil {
		stranger.tls.Certificates = nil
	}
	conn, err := stranger.dial(nil)
	if err != nil {
		return etcd.Port{}, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, portTimeout)
	defer cancel()
	_, err = pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte{0}, CountOnly: true})
	// gRPC reports the refusal of a client without a certificate as Unavailable.
	if code := status.Code(err); code == codes.DeadlineExceeded || code == codes.Unavailable && e.cert == "" {
		return etcd.Port{}, fmt.Errorf("%s: %s", e.url, status.Convert(err).Message())
	}
	return etcd.Port{TLS: e.tls != nil, Open: err == nil}, nil
}

func (f *copyFlags) ports(ctx context.Context) (from, to etcd.Port, err error) {
	if from, err = f.from.port(ctx); err == nil {
		to, err = f.to.port(ctx)
	}
	return from, to, err
}
