package plugin

import (
	"context"
	"errors"
	"io"

	"github.com/grove-coordination/grove/sdk"
)

// pipes joins the two directions of a connection.
type pipes struct {
	io.Reader
	io.Writer
}

// ServeHost offers a host to the [ConnectHost] at the other end of two pipes. It returns when in or ctx ends. After the end
// of ctx, one goroutine remains until in ends. Package plugintest uses the pair; a plugin needs neither.
func ServeHost(ctx context.Context, in io.Reader, out io.Writer, host sdk.Host) error {
	ended := make(chan error, 1)
	go func() {
		ended <- newBorder(newSocket(pipes{in, out}), host, new(traffic), func(_, _ string) {}).run(ctx)
	}()
	select {
	case err := <-ended:
		if !errors.Is(err, errSocketEnded) {
			return err
		}
	case <-ctx.Done():
	}
	return nil
}

// ConnectHost returns the host that [ServeHost] offers, as a plugin sees it. Its two goroutines end when in does.
func ConnectHost(in io.Reader, out io.Writer) sdk.Host {
	life, end := context.WithCancel(context.Background())
	l := newLink(newSocket(pipes{in, out}))
	host := newRemote(life, l)
	go func() { _ = l.write() }() // the reader reports a broken connection
	go func() {
		defer end()
		_ = l.read(host.handle)
		l.close(errCoreGone)
		host.lose(errCoreGone)
	}()
	return host
}
