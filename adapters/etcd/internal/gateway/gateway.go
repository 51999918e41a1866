// Package gateway serves etcd's gRPC services as JSON over HTTP, which Patroni and APISIX use. It calls the handlers of the
// services directly, with the interceptors that gRPC uses.
package gateway

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// maxMessage limits the JSON of one request. It has room for the largest request in base64.
const maxMessage = 4 << 20

var (
	encoding = protojson.MarshalOptions{UseProtoNames: true}
	decoding = protojson.UnmarshalOptions{DiscardUnknown: true}
)

// Gateway adds routes to a ServeMux. It is a grpc.ServiceRegistrar.
type Gateway struct {
	Mux    *http.ServeMux
	Unary  grpc.UnaryServerInterceptor
	Stream grpc.StreamServerInterceptor
}

// RegisterService adds the routes that the service's .proto file names.
func (g *Gateway) RegisterService(description *grpc.ServiceDesc, service any) {
	for _, method := range description.Methods {
		g.handle(description.ServiceName+"."+method.MethodName, func(w http.ResponseWriter, r *http.Request) {
			response, err := method.Handler(service, r.Context(), newDecoder(r.Body).decodeOne, g.Unary)
			if err != nil {
				writeError(w, err)
				return
			}
			_, _ = w.Write(encode(response)) // fails only if the client is gone
		})
	}
	for _, method := range description.Streams {
		name := "/" + description.ServiceName + "/" + method.StreamName
		info := &grpc.StreamServerInfo{FullMethod: name, IsClientStream: method.ClientStreams, IsServerStream: true}
		g.handle(description.ServiceName+"."+method.StreamName, func(w http.ResponseWriter, r *http.Request) {
			s := newStream(w, r, method.ClientStreams)
			s.finish(g.Stream(service, s, info, method.Handler))
		})
	}
}

// handle registers a handler at the paths of a method, also with the prefix /v3beta of older clients.
func (g *Gateway) handle(method string, handler http.HandlerFunc) {
	descriptor, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(method))
	if err != nil {
		panic(err) // the generated code registers every method
	}
	withMetadata := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if value := r.Header.Get("Grpc-Metadata-" + rpctypes.MetadataRequireLeaderKey); value != "" {
			r = r.WithContext(metadata.NewIncomingContext(r.Context(), metadata.Pairs(rpctypes.MetadataRequireLeaderKey, value)))
		}
		handler(w, r)
	}
	main, _ := proto.GetExtension(descriptor.Options(), annotations.E_Http).(*annotations.HttpRule)
	for _, rule := range append([]*annotations.HttpRule{main}, main.GetAdditionalBindings()...) {
		if path, ok := strings.CutPrefix(rule.GetPost(), "/v3/"); ok {
			g.Mux.HandleFunc("POST /v3/"+path, withMetadata)
			g.Mux.HandleFunc("POST /v3beta/"+path, withMetadata)
		}
	}
}

// encode returns the JSON of a message on one line, without the blanks that protojson adds at random.
func encode(message any) []byte {
	text, _ := encoding.Marshal(message.(proto.Message)) // fails only for invalid UTF-8 in a string, which no response has
	compact, _ := json.Marshal(json.RawMessage(text))
	return compact
}

// decoder reads the requests in a body.
type decoder struct {
	limit *io.LimitedReader
	json  *json.Decoder
}

func newDecoder(body io.Reader) decoder {
	limit := &io.LimitedReader{R: body}
	return decoder{limit, json.NewDecoder(limit)}
}

// decode reads the next request. It returns io.EOF after the last.
func (d decoder) decode(message any) error {
	var text json.RawMessage
	d.limit.N = maxMessage
	err := d.json.Decode(&text)
	switch {
	case err != nil && d.limit.N == 0:
		return rpctypes.ErrGRPCRequestTooLarge
	case errors.Is(err, io.EOF):
		return io.EOF
	case err == nil:
		err = decoding.Unmarshal(text, message.(proto.Message))
	}
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	return nil
}

// decodeOne reads the only request of a body, which may be empty. It reads the body to its end, because only then does the
// HTTP server notice a client that gives up.
func (d decoder) decodeOne(message any) error {
	if err := d.decode(message); !errors.Is(err, io.EOF) && err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, d.limit)
	return nil
}

// failure has the fields of all releases of etcd's gateway, because clients read different ones.
type failure struct {
	Error      string     `json:"error"`
	Code       codes.Code `json:"code"`
	Message    string     `json:"message"`
	GRPCCode   codes.Code `json:"grpc_code"`
	HTTPCode   int        `json:"http_code"`
	HTTPStatus string     `json:"http_status"` // APISIX's library crashes on a broken watch without it
}

func failureOf(err error) failure {
	s := status.Convert(err)
	f := failure{Error: s.Message(), Message: s.Message(), Code: s.Code(), GRPCCode: s.Code(), HTTPCode: http.StatusInternalServerError}
	switch s.Code() {
	case codes.InvalidArgument, codes.FailedPrecondition, codes.OutOfRange:
		f.HTTPCode = http.StatusBadRequest
	case codes.NotFound:
		f.HTTPCode = http.StatusNotFound
	case codes.PermissionDenied:
		f.HTTPCode = http.StatusForbidden
	case codes.Aborted:
		f.HTTPCode = http.StatusConflict
	case codes.ResourceExhausted:
		f.HTTPCode = http.StatusTooManyRequests
	case codes.Unimplemented:
		f.HTTPCode = http.StatusNotImplemented
	case codes.Unavailable:
		f.HTTPCode = http.StatusServiceUnavailable
	}
	f.HTTPStatus = http.StatusText(f.HTTPCode)
	return f
}

func writeError(w http.ResponseWriter, err error) {
	f := failureOf(err)
	w.WriteHeader(f.HTTPCode)
	_ = json.NewEncoder(w).Encode(f) // fails only if the client is gone
}
