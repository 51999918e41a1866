package teams

import (
	"context"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
)

// etcdConn speaks etcd's protocol. Its watches do not ask for a leader, as those of most clients.
type etcdConn struct {
	*grpc.ClientConn
	token string
}

func dialEtcd(ctx context.Context, l login) (*etcdConn, error) {
	cc, err := grpc.NewClient(l.server.Etcd, grpc.WithTransportCredentials(credentials.NewTLS(l.tls)), grpc.WithNoProxy())
	if err != nil {
		return nil, err
	}
	c := &etcdConn{ClientConn: cc}
	reply, err := pb.NewAuthClient(cc).Authenticate(ctx, &pb.AuthenticateRequest{Name: l.user, Password: l.secret})
	if err != nil {
		c.close()
		return nil, err
	}
	c.token = reply.Token
	return c, nil
}

func openEtcd(ctx context.Context, l login) (conn, error) { return dialEtcd(ctx, l) }

func keyOf(path string) []byte { return []byte(strings.TrimPrefix(path, Root)) }

func (c *etcdConn) loggedIn(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, c.token)
}

func (c *etcdConn) put(ctx context.Context, path string, data []byte) error {
	_, err := pb.NewKVClient(c).Put(c.loggedIn(ctx), &pb.PutRequest{Key: keyOf(path), Value: data})
	return err
}

func (c *etcdConn) get(ctx context.Context, path string) ([]byte, error) {
	data, _, err := c.getAt(ctx, path, 0)
	return data, err
}

// getAt returns the value of a key at a revision, or the present one for 0, and the revision of the store.
func (c *etcdConn) getAt(ctx context.Context, path string, revision int64) (data []byte, now int64, err error) {
	reply, err := pb.NewKVClient(c).Range(c.loggedIn(ctx), &pb.RangeRequest{Key: keyOf(path), Revision: revision})
	if len(reply.GetKvs()) > 0 {
		data = reply.Kvs[0].Value
	}
	return data, reply.GetHeader().GetRevision(), err
}

// deleteBelow deletes the keys below a path with one request.
func (c *etcdConn) deleteBelow(ctx context.Context, path string) error {
	_, err := pb.NewKVClient(c).DeleteRange(c.loggedIn(ctx), &pb.DeleteRangeRequest{Key: keyOf(path + "/"), RangeEnd: keyOf(path + "0")})
	return err
}

func (c *etcdConn) watch(ctx context.Context, path string, seen func([]byte)) error {
	stream, err := pb.NewWatchClient(c).Watch(c.loggedIn(ctx))
	if err != nil {
		return err
	}
	create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: keyOf(path)}}
	if err := stream.Send(&pb.WatchRequest{RequestUnion: create}); err != nil {
		return err
	}
	for {
		reply, err := stream.Recv()
		switch {
		case err != nil:
			return err
		case reply.Canceled:
			return errWatchEnded
		case reply.Created:
			seen(nil)
		}
		for _, event := range reply.Events {
			seen(event.Kv.Value)
		}
	}
}

func (c *etcdConn) close() { _ = c.Close() }
