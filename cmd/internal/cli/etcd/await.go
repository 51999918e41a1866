package etcd

import (
	"context"
	"fmt"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/grove-coordination/grove/cmd/internal/cli"
)

// await returns an error unless the store answers a read within --timeout. With --retry it waits for one that is starting. A
// refusal counts as an answer, because the copy explains it better.
func (e endpoint) await(ctx context.Context, settings *cli.Connection, conn *grpc.ClientConn) error {
	ctx, cancel := context.WithTimeout(ctx, settings.Timeout)
	defer cancel()
	err := settings.AwaitStart(ctx, isStarting, func() error {
		conn.ResetConnectBackoff()
		_, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte{0}, CountOnly: true})
		return err
	})
	switch status.Code(err) {
	case codes.DeadlineExceeded:
		return fmt.Errorf("connect to %s: %w", e.url, context.DeadlineExceeded)
	case codes.Unavailable:
		return fmt.Errorf("connect to %s: %s", e.url, status.Convert(err).Message())
	}
	return nil
}

// isStarting reports whether a store is down or has no leader. gRPC gives a failure of TLS the same code, and only as a
// text.
func isStarting(err error) bool {
	return status.Code(err) == codes.Unavailable && !strings.Contains(err.Error(), "tls: ")
}
