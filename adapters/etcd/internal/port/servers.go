package port

import (
	"context"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
)

// outageAge is the age at which a connection gets a GOAWAY during an outage. A balancer can then choose another member.
const outageAge = time.Second

// rpcServers has the gRPC server for new connections, and earlier ones that finish their calls. gRPC sends a GOAWAY to
// all clients only when a server stops, so the port replaces its server for that.
type rpcServers struct {
	life    context.Context // its end closes all connections
	create  func(...grpc.ServerOption) *grpc.Server
	addr    net.Addr
	running sync.WaitGroup // two goroutines for each server, which end with its last call

	mu      sync.Mutex // guards current
	current *rpcServer // nil after the last one
}

type rpcServer struct {
	queue    *queue
	arriving sync.WaitGroup // the connections that the server is about to get
	retire   context.CancelFunc
}

// renew starts a server, and retires the one before.
func (all *rpcServers) renew(outage bool) {
	var options []grpc.ServerOption
	if outage {
		options = append(options, grpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionAge: outageAge}))
	}
	inUse, retire := context.WithCancel(context.Background())
	server, next := all.create(options...), &rpcServer{queue: newQueue(all.addr), retire: retire}
	forget := context.AfterFunc(all.life, server.Stop)
	all.running.Go(func() { _ = server.Serve(next.queue) }) // the queue fails only when the server stops
	all.running.Go(func() {
		defer forget()
		<-inUse.Done()
		next.arriving.Wait()
		server.GracefulStop()
	})
	all.replace(next)
}

// replace gives new connections to another server, or to none.
func (all *rpcServers) replace(next *rpcServer) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.current != nil {
		all.current.retire()
	}
	all.current = next
}

// put hands a connection to the current server, or closes it.
func (all *rpcServers) put(ctx context.Context, conn net.Conn) {
	all.mu.Lock()
	server := all.current
	if server != nil {
		server.arriving.Add(1)
	}
	all.mu.Unlock()
	if server == nil {
		_ = conn.Close()
		return
	}
	server.queue.put(ctx, &arrival{conn, sync.OnceFunc(server.arriving.Done)})
}

// arrival is a connection that reports its first use. Before that, a server that stops would close it without an answer.
type arrival struct {
	net.Conn
	used func()
}

func (a *arrival) Write(p []byte) (int, error) {
	a.used()
	return a.Conn.Write(p)
}

func (a *arrival) Close() error {
	a.used()
	return a.Conn.Close()
}
