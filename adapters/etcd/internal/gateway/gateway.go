// Package gateway serves etcd's gRPC services as JSON over HTTP, which Patroni and APISIX use. It calls the handlers of the
// services directly, with the interceptors that gRPC uses.
package gateway

import (
	"encoding/json"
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

	"github.com/grove-coordination/grove/adapters/etcd/internal/client"
)

// jsonGrowth is about how many times its size in gRPC a message takes while it is encoded.
const jsonGrowth = 3

var (
	encoding = protojson.MarshalOptions{UseProtoNames: true}
	decoding = protojson.UnmarshalOptions{DiscardUnknown: true}
)

// headers has the header of HTTP for each field of gRPC's metadata that the services read.
var headers = map[string]string{
	rpctypes.MetadataRequireLeaderKey: "Grpc-Metadata-" + rpctypes.MetadataRequireLeaderKey,
	rpctypes.TokenFieldNameGRPC:       "Grpc-Metadata-" + rpctypes.TokenFieldNameGRPC,
	rpctypes.TokenFieldNameSwagger:    "Authorization",
}

// Gateway adds routes to a ServeMux. It is a grpc.ServiceRegistrar.
type Gateway struct {
	Mux    *http.ServeMux
	Unary  grpc.UnaryServerInterceptor
	Stream grpc.StreamServerInterceptor

	MaxMessage int    // bytes of the JSON of a request
	TooLarge   func() // is told of each request that is refused unread
}

// RegisterService adds the routes that the service's .proto file names.
func (g *Gateway) RegisterService(description *grpc.ServiceDesc, service any) {
	for _, method := range description.Methods {
		g.handle(description.ServiceName+"."+method.MethodName, func(w http.ResponseWriter, r *http.Request) {
			response, err := method.Handler(service, r.Context(), newDecoder(r, g).decodeOne, g.Unary)
			if err == nil {
				err = writeReply(r.Context(), w, response.(proto.Message))
			}
			if err != nil {
				writeError(w, err)
			}
		})
	}
	for _, method := range description.Streams {
		name := "/" + description.ServiceName + "/" + method.StreamName
		info := &grpc.StreamServerInfo{FullMethod: name, IsClientStream: method.ClientStreams, IsServerStream: true}
		g.handle(description.ServiceName+"."+method.StreamName, func(w http.ResponseWriter, r *http.Request) {
			s := newStream(w, r, newDecoder(r, g), method.ClientStreams)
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
		ctx, call, err := client.Begin(r.Context(), string(descriptor.Name()))
		if err != nil {
			writeError(w, err)
			return
		}
		defer call.End()
		fields := metadata.MD{":authority": {r.Host}}
		for field, header := range headers {
			if value := r.Header.Get(header); value != "" {
				fields.Set(field, value)
			}
		}
		handler(w, r.WithContext(metadata.NewIncomingContext(ctx, fields)))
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
	case codes.Unauthenticated:
		f.HTTPCode = http.StatusUnauthorized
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
