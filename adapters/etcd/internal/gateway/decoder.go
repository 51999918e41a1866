package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
)

// decoder reads the requests in a body, and counts their memory.
type decoder struct {
	ctx     context.Context
	call    *client.Call
	body    io.Reader
	json    *json.Decoder
	longest int  // bytes that a request can have in this body
	read    int  // bytes, since the current request has begun
	large   bool // the call has room for the current request
	limits  *Gateway
}

func newDecoder(r *http.Request, limits *Gateway) *decoder {
	d := &decoder{ctx: r.Context(), call: client.CallOf(r.Context()), body: r.Body, longest: limits.MaxMessage, limits: limits}
	if r.ContentLength >= 0 {
		d.longest = int(min(r.ContentLength, int64(d.longest)))
	}
	d.json = json.NewDecoder(d)
	return d
}

// Read implements io.Reader for the JSON decoder. It waits for room when a request turns out to be large.
func (d *decoder) Read(p []byte) (int, error) {
	if d.read >= d.limits.MaxMessage {
		d.limits.TooLarge()
		return 0, rpctypes.ErrGRPCRequestTooLarge
	}
	if d.read >= client.Small && !d.large {
		if err := d.call.Receive(d.ctx, d.longest*jsonGrowth); err != nil {
			return 0, err
		}
		d.large = true
	}
	n, err := d.body.Read(p[:min(len(p), client.Small)])
	d.read += n
	return n, err
}

// decode reads the next request. It returns io.EOF after the last.
func (d *decoder) decode(message any) error {
	var text json.RawMessage
	d.read, d.large = 0, false
	err := d.json.Decode(&text)
	if _, isStatus := status.FromError(err); err != nil && isStatus || errors.Is(err, io.EOF) {
		return err
	}
	if err == nil {
		err = decoding.Unmarshal(text, message.(proto.Message))
	}
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	if d.large { // the JSON decoder would keep its buffer
		rest, _ := io.ReadAll(d.json.Buffered()) // never fails
		d.body, d.json = io.MultiReader(bytes.NewReader(rest), d.body), json.NewDecoder(d)
	}
	return nil
}

// decodeNext reads one of many requests.
func (d *decoder) decodeNext(message any) error {
	defer d.call.Forget()
	return d.decode(message)
}

// decodeOne reads the only request of a body, which may be empty. It reads the body to its end, because only then does the
// HTTP server notice a client that gives up.
func (d *decoder) decodeOne(message any) error {
	if err := d.decode(message); !errors.Is(err, io.EOF) && err != nil {
		return err
	}
	_, _ = io.CopyN(io.Discard, d.body, int64(d.limits.MaxMessage))
	return d.call.Received(d.read)
}
