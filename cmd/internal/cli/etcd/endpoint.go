package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/spf13/pflag"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/adapters/etcd"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/shared/pemfile"
)

// endpoint says how to connect to one of the two stores.
type endpoint struct {
	flag                      string // with which the names of its flags begin
	url, ca, cert, key, login string
	tls                       *tls.Config // dial reads the files only once, because they may be pipes
}

func (e *endpoint) addFlags(flags *pflag.FlagSet, flag, name string) {
	e.flag = "--" + flag
	flags.StringVar(&e.ca, flag+"-ca", "", "PEM `FILE` with the CAs of "+name+"'s certificate")
	flags.StringVar(&e.cert, flag+"-cert", "", "PEM `FILE` with a client certificate for "+name)
	flags.StringVar(&e.key, flag+"-key", "", "PEM `FILE` with its key, if that is in another file")
	flags.StringVar(&e.login, flag+"-login", "", "`USER[:PASSWORD]` for "+name+", or @FILE with them")
}

// fullURL returns the URL with a scheme and a port.
func (e endpoint) fullURL() string {
	url := parse.WithPorts(strings.TrimSuffix(e.url, "/"), "2379")
	if !strings.Contains(url, "://") {
		return "http://" + url
	}
	return url
}

// dial connects. Without a login of its own, it uses that of spare, which may be nil, once the store asks for one.
func (e *endpoint) dial(spare *endpoint) (*grpc.ClientConn, error) {
	if err := etcd.CheckURL(e.fullURL()); err != nil {
		return nil, err
	}
	scheme, address, _ := strings.Cut(e.fullURL(), "://")
	security, err := e.security(scheme == "https")
	if err != nil {
		return nil, err
	}
	options := []grpc.DialOption{grpc.WithTransportCredentials(security), grpc.WithNoProxy()}
	t := &token{flag: e.flag + "-login", source: e.login}
	if e.login == "" && spare != nil {
		t = &token{flag: spare.flag + "-login", source: spare.login, waits: true}
	}
	if t.source != "" {
		if err := t.readLogin(); err != nil {
			return nil, err
		}
		options = append(options, grpc.WithUnaryInterceptor(t.unary), grpc.WithStreamInterceptor(t.stream))
	}
	return grpc.NewClient("passthrough:///"+address, options...)
}

// advise adds the flag that helps to an error of the store with a name. The error may be nil.
func (e endpoint) advise(err error, store string) error {
	_, said, _ := strings.Cut(fmt.Sprint(err), store+": ")
	switch {
	case strings.HasPrefix(said, "etcdserver: user name is empty"):
		return fmt.Errorf("%w; give a login with %s-login", err, e.flag)
	case strings.Contains(said, "certificate signed by unknown authority"):
		return fmt.Errorf("%w; give the CA of that port with %s-ca", err, e.flag)
	case strings.Contains(said, "certificate required"):
		return fmt.Errorf("%w; give a certificate that the port trusts with %s-cert", err, e.flag)
	}
	return err
}

func (e *endpoint) security(secure bool) (_ credentials.TransportCredentials, err error) {
	if !secure && e.ca+e.cert+e.key != "" {
		return nil, fmt.Errorf("%s-ca and %[1]s-cert need a URL with https://, and not %s", e.flag, e.fullURL())
	}
	if !secure {
		return insecure.NewCredentials(), nil
	}
	if e.tls != nil {
		return credentials.NewTLS(e.tls), nil
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if e.ca != "" {
		if config.RootCAs, err = pemfile.Authorities(e.ca); err != nil {
			return nil, fmt.Errorf("%s-ca: %w", e.flag, err)
		}
	}
	if e.cert != "" {
		pair, err := pemfile.KeyPair(e.cert, cmp.Or(e.key, e.cert))
		if err != nil {
			return nil, fmt.Errorf("%s-cert: %w", e.flag, err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	e.tls = config
	return credentials.NewTLS(config), nil
}

// token logs in to etcd, and again when etcd has forgotten the token.
type token struct {
	flag, source string // the flag with the login, and its value

	mu    sync.Mutex // guards the fields below, and is held during a login
	login *pb.AuthenticateRequest
	value string
	waits bool // it logs in only after the store has refused a call
}

// readLogin reads the user and the password, which a file may have replaced. After an error it keeps those that it has.
func (t *token) readLogin() error {
	user, password, err := cli.ReadLogin(t.flag, t.source)
	if err == nil {
		t.login = &pb.AuthenticateRequest{Name: user, Password: password}
	}
	return err
}

// attach returns a context with the token. It logs in if there is none, or if the token is the one that has failed.
func (t *token) attach(ctx context.Context, conn *grpc.ClientConn, failed string) (_ context.Context, value string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waits {
		return ctx, "", nil
	}
	if t.value == failed || t.value == "" {
		_ = t.readLogin() // dial has read it once
		response, err := pb.NewAuthClient(conn).Authenticate(ctx, t.login)
		if errors.Is(err, rpctypes.ErrGRPCAuthNotEnabled) {
			return ctx, "", nil
		} else if err != nil {
			return nil, "", err
		}
		t.value = response.GetToken()
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, t.value), t.value, nil
}

// begin ends the wait if the store accepts the login, and reports whether there is a token.
func (t *token) begin(ctx context.Context, conn *grpc.ClientConn) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waits {
		response, err := pb.NewAuthClient(conn).Authenticate(ctx, t.login)
		t.value, t.waits = response.GetToken(), err != nil
	}
	return t.value != ""
}

func (t *token) unary(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	if method == pb.Auth_Authenticate_FullMethodName {
		return invoke(ctx, method, request, reply, conn, options...)
	}
	for failed := ""; ; {
		withToken, value, err := t.attach(ctx, conn, failed)
		if err != nil {
			return err
		}
		err = invoke(withToken, method, request, reply, conn, options...)
		refused := errors.Is(err, rpctypes.ErrGRPCUserEmpty) || errors.Is(err, rpctypes.ErrGRPCPermissionDenied)
		if value == "" && refused && failed == "" && t.begin(ctx, conn) {
			failed = "none"
			continue
		}
		if failed != "" || value == "" || status.Code(err) != codes.Unauthenticated && !errors.Is(err, rpctypes.ErrGRPCAuthOldRevision) {
			return err
		}
		failed = value
	}
}

func (t *token) stream(ctx context.Context, description *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
	ctx, _, err := t.attach(ctx, conn, "")
	if err != nil {
		return nil, err
	}
	return open(ctx, description, conn, method, options...)
}
