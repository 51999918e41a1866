package conform

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// replyDelay is how long the server holds a reply back after it has asked the program to end.
const replyDelay = time.Second

// gate holds the server's replies back.
type gate struct {
	reached chan struct{} // has a value when a reply waits
	opened  chan struct{} // closed to let the replies pass
}

// pass returns when the gate is open. A nil gate is always open.
func (g *gate) pass(ctx context.Context) {
	if g == nil {
		return
	}
	select {
	case g.reached <- struct{}{}:
	default:
	}
	select {
	case <-g.opened:
	case <-ctx.Done():
	}
}

// stopDuringRequest stops the program while a request waits for the server, and returns a warning if the client gets
// no answer to that request. The client itself may fail in any case, because its later requests find no program.
func (t *trial) stopDuringRequest(ctx context.Context, stop func()) error {
	defer stop()
	if len(t.subject.Client) == 0 || !t.hasTCP() {
		return none("the program ends in time; to check a request in progress, it must report a TCP address, and needs --client")
	}
	held := &gate{reached: make(chan struct{}, 1), opened: make(chan struct{})}
	open := sync.OnceFunc(func() { close(held.opened) })
	defer open()
	tap, err := newTap(t.address(), func() { t.witness.gate.Store(held) })
	if err != nil {
		return err
	}
	defer t.witness.gate.Store(nil)
	defer tap.close()
	through := &trial{subject: t.subject, where: strings.Replace(t.where, t.address(), tap.listener.Addr().String(), 1)}
	playing, cancel := context.WithCancel(ctx)
	defer cancel()
	played := make(chan error, 1)
	go func() { played <- through.command(playing) }()
	select {
	case <-played:
		return none("the program ends in time; no request of the client waits for the server, so none was in progress")
	case <-held.reached:
	}
	var before atomic.Int64
	late := time.AfterFunc(replyDelay, func() {
		before.Store(tap.answered.Load())
		open()
	})
	stop()
	early := late.Stop()
	select {
	case err = <-played:
	case <-time.After(time.Second): // the client may try again and again
		cancel()
		err = errors.Join(<-played, context.Canceled)
	}
	if err != nil && (early || tap.answered.Load() == before.Load()) {
		return warning("the program ends without answering a request in progress, so a restart makes such requests fail; " +
			"finish them before Serve returns, as ListenAndServeHTTP does")
	}
	return nil
}

// tap is a TCP proxy that counts what the program answers.
type tap struct {
	listener net.Listener
	answered atomic.Int64 // bytes
	cancel   context.CancelFunc
	running  sync.WaitGroup
}

// newTap starts a proxy for an address. It calls asked before it passes on bytes of a client.
func newTap(address string, asked func()) (*tap, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	p := &tap{listener: listener, cancel: cancel}
	p.running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.running.Go(func() { p.relay(ctx, client, address, asked) })
		}
	})
	return p, nil
}

func (p *tap) relay(ctx context.Context, client net.Conn, address string, asked func()) {
	defer client.Close()
	program, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return
	}
	defer program.Close()
	defer context.AfterFunc(ctx, func() { _ = program.Close() })()
	p.running.Go(func() {
		_, _ = io.Copy(program, io.TeeReader(client, counter(func(int) { asked() })))
		_ = program.(*net.TCPConn).CloseWrite()
	})
	_, _ = io.Copy(client, io.TeeReader(program, counter(func(n int) { p.answered.Add(int64(n)) })))
}

func (p *tap) close() {
	p.cancel()
	_ = p.listener.Close()
	p.running.Wait()
}

// counter is a writer that only reports the number of bytes.
type counter func(n int)

// Write implements io.Writer.
func (c counter) Write(b []byte) (int, error) {
	c(len(b))
	return len(b), nil
}
