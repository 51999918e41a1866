package teams

import (
	"context"
	"errors"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// zooKeeperConn uses only the operations that ZooKeeper has.
type zooKeeperConn struct{ *client.Client }

func dialZooKeeper(ctx context.Context, l login) (*client.Client, error) {
	return client.Dial(ctx, client.Config{Servers: []string{l.server.ZooKeeper}, TLS: l.withoutCertificate(),
		Auth: []client.Credential{{Scheme: sdk.SchemeAccount, Secret: []byte(l.user + ":" + l.secret)}}})
}

func openZooKeeper(ctx context.Context, l login) (conn, error) {
	k, err := dialZooKeeper(ctx, l)
	return zooKeeperConn{k}, err
}

func (c zooKeeperConn) put(ctx context.Context, path string, data []byte) error {
	_, err := c.Set(ctx, path, data, sdk.AnyVersion)
	if errors.Is(err, sdk.CodeNoNode) {
		_, err = c.Create(ctx, path, data, sdk.ModePersistent, sdk.OpenACL())
	}
	return err
}

// get needs no sync, because the session was opened through the log.
func (c zooKeeperConn) get(ctx context.Context, path string) ([]byte, error) {
	data, _, err := c.Get(ctx, path)
	if errors.Is(err, sdk.CodeNoNode) {
		return nil, nil
	}
	return data, err
}

func (c zooKeeperConn) watch(ctx context.Context, path string, seen func([]byte)) error {
	ctx, cancel := c.whileConnected(ctx)
	defer cancel()
	events, err := c.Watch(ctx, path, sdk.WatchPersistent)
	if err != nil {
		return err
	}
	seen(nil)
	for {
		if _, err := events.Next(ctx); err != nil {
			return err
		}
		data, err := c.get(ctx, path)
		if err != nil {
			return err
		}
		seen(data)
	}
}

// whileConnected returns a context that also ends when the client loses its connection.
func (c zooKeeperConn) whileConnected(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() { // ends with the context
		_, _ = c.Await(ctx, client.StateDisconnected, client.StateExpired, client.StateClosed)
		cancel()
	}()
	return ctx, cancel
}

func (c zooKeeperConn) close() { _ = c.Close() } // the session ends, now or by its timeout
