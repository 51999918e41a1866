package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/plugin"
)

const (
	maxClients     = 1000
	sessionTimeout = 10 * time.Second
)

// lines is the frontend. Each connection is a client with a session of its own.
type lines struct {
	settings settings
	plugin.Listener
}

type settings struct {
	Listen string `json:"listen"`
}

var (
	_ sdk.Frontend   = (*lines)(nil)
	_ sdk.Configurer = (*lines)(nil)
	_ sdk.Readier    = (*lines)(nil)
)

// Name implements sdk.Frontend.
func (l *lines) Name() string { return "lines" }

// Configure implements sdk.Configurer.
func (l *lines) Configure(raw []byte) error {
	l.settings.Listen = "127.0.0.1:7000"
	decoder := json.NewDecoder(bytes.NewReader(raw))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&l.settings); err != nil {
		return err
	}
	if _, _, err := net.SplitHostPort(l.settings.Listen); err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	return nil
}

// Serve implements sdk.Frontend: it accepts until ctx ends, and returns when the last connection is closed.
func (l *lines) Serve(ctx context.Context, host sdk.Host) error {
	listener, err := l.OpenPort("lines", l.settings.Listen)
	if err != nil {
		return err
	}
	defer listener.Close()
	defer context.AfterFunc(ctx, func() { _ = listener.Close() })()

	var clients sync.WaitGroup
	defer clients.Wait()
	places := make(chan struct{}, maxClients)
	for {
		places <- struct{}{} // further clients wait in the listener's queue
		conn, err := listener.Accept()
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		clients.Go(func() {
			defer func() { <-places }()
			serve(ctx, conn, host)
		})
	}
}
