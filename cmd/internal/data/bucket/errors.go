package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
)

// The error of a refused request can match these errors.
var (
	ErrDenied   = errors.New("AccessDenied")
	ErrArchived = errors.New("InvalidObjectState") // the object is in a storage class that cannot be read at once
)

// failure turns an error of the library into one line. The result never matches io.EOF or io.ErrUnexpectedEOF,
// which a caller could mistake for the end of an object.
func (b *Bucket) failure(operation, name string, err error) error {
	if request, ok := errors.AsType[*url.Error](err); ok {
		err = request.Err
	}
	host := b.client.EndpointURL().Host
	fromStore := minio.ToErrorResponse(err).StatusCode != 0 && b.client.EndpointURL().Scheme == "https" // no proxy can answer in TLS
	switch response := minio.ToErrorResponse(err); {
	case err == nil:
		return nil
	case response.Code == "NoSuchKey":
		err = fs.ErrNotExist
	case b.isWrongRegion(response):
		err = fmt.Errorf("the bucket is in the region %.64q, and not in %q: correct AWS_REGION (%s)", response.Region, b.region, response.Code)
	case response.Code != "":
		err = fmt.Errorf("%s (%w)", strings.TrimSuffix(oneLine(err), "."), codeError(response.Code))
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = fmt.Errorf("the store at %s did not respond for %v", host, stallTimeout)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF),
		strings.HasPrefix(err.Error(), "Connection closed by foreign host"): // The library replaces io.EOF with this text.
		err = fmt.Errorf("the store at %s sent an incomplete response", host)
	}
	if !fromStore {
		err = network.NameProxy(b.client.EndpointURL(), err)
	}
	return fmt.Errorf("%s %s: %w", operation, b.URL(name), err)
}

// isWrongRegion reports whether a refusal names another region than the settings. A store that accepts every region can
// name its own region in an unrelated refusal.
func (b *Bucket) isWrongRegion(response minio.ErrorResponse) bool {
	return b.region != "" && response.Region != "" && response.Region != b.region &&
		(response.StatusCode <= http.StatusBadRequest || response.Code == minio.InvalidRegion || response.Code == "SignatureDoesNotMatch")
}

func codeError(code string) error {
	for _, known := range []error{ErrDenied, ErrArchived} {
		if code == known.Error() {
			return known
		}
	}
	return errors.New(code)
}

// readFailure is failure for a request that reads an object. S3 denies access to a missing object unless the access key may
// list the whole bucket. The response to a HEAD request has no body that could name the cause. A list tells both.
func (b *Bucket) readFailure(ctx context.Context, operation, name string, err error) error {
	response := minio.ToErrorResponse(err)
	if response.Code != minio.AccessDenied && response.StatusCode != http.StatusBadRequest {
		return b.failure(operation, name, err)
	}
	first := minio.ObjectInfo{}
	for first = range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.key(name), MaxKeys: 1, Recursive: true}) {
		break
	}
	switch code := minio.ToErrorResponse(first.Err).Code; {
	case code != "" && code != minio.AccessDenied:
		err = first.Err
	case first.Err == nil && ctx.Err() == nil && first.Key != b.key(name):
		err = fs.ErrNotExist
	}
	return b.failure(operation, name, err)
}

func oneLine(err error) string {
	return fmt.Sprintf("%.300s", strings.Join(strings.Fields(err.Error()), " "))
}
