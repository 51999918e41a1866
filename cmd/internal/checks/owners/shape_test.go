//go:build slow && linux

package owners

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/grove-coordination/grove/sdk"
)

// requestBytes is a little less than the largest request.
const requestBytes = 1_000_000

// shape has the dimensions of a round.
type shape struct {
	Depth, Name int // of the directories above the nodes, and the bytes of each name
	Value       int // bytes of a node's data
	Entries, ID int // of an ACL, and the bytes of each identity
	Nodes       int
	Ops         int // of a transaction, if so many fit into a request
	Volume      int // bytes that the repetitions of a request send
	Watchers    int // at the ports of HTTP and etcd
	History     bool
	Previous    bool // requests and watchers ask for previous values
	Stream      bool // the team has a NATS stream
}

var smallShape = shape{Depth: 2, Name: 3, Value: 10, Entries: 2, ID: 8, Nodes: 4, Ops: 4, Watchers: 2, History: true, Previous: true, Stream: true}

// drawShape draws each dimension, and then shrinks the dimensions that do not fit together.
func drawShape(seed int, memory int64) shape {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	// draw returns a number near the limit with the given probability, and otherwise a number of any magnitude.
	draw := func(probability float64, limit int) int {
		if random.Float64() < probability {
			return limit - random.IntN(limit/20+1)
		}
		return int(math.Pow(float64(limit), random.Float64()*random.Float64()))
	}
	s := shape{Depth: draw(0.2, sdk.MaxPutParents-2), Entries: draw(0.7, 1024), History: random.IntN(3) > 0, Previous: random.IntN(3) > 0}
	s.Name = draw(0.2, 16_000/s.Depth)
	s.Value = draw([]float64{0, 0.9, 0}[seed%3], requestBytes-s.pathBytes()) // only small values leave room for many nodes
	s.ID = draw(0.4, (requestBytes-s.pathBytes())/s.Entries-20)
	fitting := min(sdk.MaxTransactionPaths/s.pathBytes(), int(memory)/4/(s.Value+s.pathBytes()+200)) // into the capacity
	s.Nodes = max(draw(0.7, min(fitting, sdk.MaxTransactionNodes-500)), 2)
	s.Ops, s.Volume = draw(0.8, 50_000), draw(1, int(memory)/2)
	// The time of an operation grows with its ACL. So many copies of the ACL already exceed the memory.
	copies := 2 * int(memory) / (s.aclBytes() + 48*s.Entries)
	if s.History { // which copies the ACL for each change, and so takes longer
		copies /= 8
	}
	s.Nodes, s.Ops = min(s.Nodes, copies), min(s.Ops, copies)
	s.Watchers = draw(0.3, 4)
	if memory >= 512<<20 { // the least for a stream, says limits.md
		s.Watchers, s.Stream = draw(0.3, 500), random.IntN(2) == 0
	}
	return s
}

func (s shape) pathBytes() int { return s.Depth*(s.Name+1) + 24 }
func (s shape) aclBytes() int  { return s.Entries * (s.ID + 20) }

// batch returns how many operations a transaction has, if each takes so many bytes besides its path.
func (s shape) batch(bytes int) int { return max(min(s.Ops, requestBytes/(s.pathBytes()+bytes)), 1) }

// top is the name of the round's subtree in the space.
const top = "t"

// dir returns the name of one of two directories. Each has its own ACL, which its nodes inherit.
func (r *round) dir(i int) string {
	return top + strings.Repeat("/"+strings.Repeat("d", r.Name), r.Depth-1) + "/" + strings.Repeat("ab"[i%2:][:1], r.Name)
}

// node returns the name of a node. Successive nodes have different ACLs.
func (r *round) node(i int) string { return fmt.Sprint(r.dir(i), "/", i%r.Nodes) }

// prepare makes the data and the ACLs, and starts all that observes the nodes.
func (r *round) prepare() {
	random := make([]byte, r.Value) // the server compresses earlier revisions
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	r.data = base64.StdEncoding.AppendEncode(nil, random)[:r.Value]
	for i := range r.acls {
		r.acls[i] = []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "sasl", ID: r.name}}}
		for n := 1; n < r.Entries; n++ {
			reader := sdk.Identity{Scheme: "sasl", ID: fmt.Sprintf("%c%0*d", 'a'+i, r.ID-1, n)}
			r.acls[i] = append(r.acls[i], sdk.ACL{Perms: sdk.PermRead, Identity: reader})
		}
	}
	r.countRevisions()
	r.began = r.session.LastZxid()
	if r.History {
		r.run("history", "on", r.path(top), "--keep", "1000", "--entries", "1000000", "--bytes", fmt.Sprint(1<<30))
	} else {
		r.run("history", "on", r.path(columns)) // diffs and reverts need a history
	}
	if r.Stream {
		must(r.t, r.addConsumer(r.t.Context(), 0))
	}
	for i := range r.Watchers {
		r.watch(i == 0)
	}
}

// watch adds watchers of HTTP and etcd that never read, or eager watchers at all three ports.
func (r *round) watch(eager bool) {
	ctx := r.t.Context()
	events, err := r.open(ctx, "GET", r.api("watch?data=true&pattern="+r.path("**")), "")
	must(r.t, err)
	stream, err := pb.NewWatchClient(r.etcd[1]).Watch(r.forEtcd(ctx))
	must(r.t, err)
	create := &pb.WatchCreateRequest{Key: r.key(top + "/"), RangeEnd: r.key(top + "0"), PrevKv: r.Previous}
	must(r.t, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}))
	if !eager {
		return
	}
	go io.Copy(io.Discard, events)
	go func() {
		for stream.RecvMsg(new(pb.WatchResponse)) == nil {
		}
	}()
	session, err := r.dial(ctx)
	must(r.t, err)
	_, err = session.Watch(ctx, r.path(top), sdk.WatchRecursive)
	must(r.t, err)
}

// fill creates the directories and the nodes.
func (r *round) fill() error {
	ctx, cancel := context.WithTimeout(r.t.Context(), 4*hang)
	defer cancel()
	for i, acl := range r.acls {
		if _, err := r.session.Multi(ctx, sdk.Op{Kind: sdk.OpPut, Path: r.path(r.dir(i)), Data: []byte("dir")}); err != nil {
			return err
		}
		if _, err := r.session.SetACL(ctx, r.path(r.dir(i)), acl, sdk.AnyVersion); err != nil {
			return err
		}
	}
	written, err := r.putAll(ctx, 0)
	r.Nodes = max(written, 1)
	return err
}

// putAll writes nodes until the member refuses one, and attaches them to a lease unless that is 0.
func (r *round) putAll(ctx context.Context, lease int64) (written int, err error) {
	for batch := max(requestBytes/(r.pathBytes()+r.Value+64), 1); written < r.Nodes && batch > 0; {
		ops := each(min(batch, r.Nodes-written), func(i int) sdk.Op {
			return sdk.Op{Kind: sdk.OpPut, Path: r.path(r.node(written + i)), Data: r.data, Lease: lease}
		})
		if _, err = r.session.Multi(ctx, ops...); err == nil {
			written += len(ops)
		} else {
			batch = len(ops) / 4
		}
	}
	return written, err
}

func each[T any](count int, item func(int) T) []T {
	list := make([]T, count)
	for i := range list {
		list[i] = item(i)
	}
	return list
}
