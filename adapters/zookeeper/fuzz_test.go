package zookeeper_test

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// heapBound is far above what a node and its connections take here, and far below what one that trusts a length does.
const heapBound = 1 << 30

// FuzzConnection sends anything behind a good handshake to a node as it is, takes what comes, and hangs up. Whatever it
// was, another session goes on, what is its own alone is as it was, and memory stays bounded.
// Which lines run depends on timing, so fuzz it with -fuzzminimizetime 1x: minimizing would take all the time.
func FuzzConnection(f *testing.F) {
	for _, first := range strangers {
		f.Add(first)
	}
	for _, conversation := range recorded(f) {
		f.Add(conversation)
	}
	for _, op := range []sdk.Op{{Kind: sdk.OpGetData, Path: "/a", Watch: true}, {Kind: sdk.OpCreate, Path: "/a", ACL: sdk.OpenACL()},
		{Kind: sdk.OpMulti, Ops: []sdk.Op{{Kind: sdk.OpDelete, Path: "/a"}}}, {Kind: sdk.OpSASL, Data: []byte("username=bob")},
		{Kind: sdk.OpReconfig, Members: &sdk.Reshape{Leaving: "n1", Version: -1}}, {Kind: sdk.OpCloseSession}} {
		frame, err := wire.AppendRequest(nil, 1, &op)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(bytes.Repeat(frame, 3))
	}
	pipes := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	serving(f, core.Config{}, zookeeper.Config{Listener: pipes, Users: bob})
	other := pipes.connect(f, 40_000)
	other.must(sdk.OK, sdk.Op{Kind: sdk.OpAuth, Scheme: "digest", Data: []byte("owner:secret")})
	other.must(sdk.OK, sdk.Op{Kind: sdk.OpCreate, Path: "/mine", Data: []byte("mine"), ACL: []sdk.ACL{{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "auth"}}}})
	runs := 0
	f.Fuzz(func(t *testing.T, sent []byte) {
		c := pipes.connect(t, 4000)
		go func() {
			c.write(sent)
			c.socket.Close()
		}()
		for ended := false; !ended; {
			_, err := c.frames.Next()
			ended = err != nil
		}
		other.t = t
		if err := other.socket.SetDeadline(time.Now().Add(patience)); err != nil {
			t.Fatal(err)
		}
		if got := other.must(sdk.OK, sdk.Op{Kind: sdk.OpGetData, Path: "/mine"}).Result; string(got.Data) != "mine" || got.Stat.Version != 0 {
			t.Errorf("%q has made %+v of another's node", sent, got)
		}
		if runs++; runs%64 == 0 {
			if got := heap(); got > heapBound {
				t.Errorf("%d MiB in use", got>>20)
			}
		}
	})
}

func heap() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapInuse
}

// recorded are the client's frames of each conversation with a real ZooKeeper, without the handshake.
func recorded(t testing.TB) (conversations [][]byte) {
	t.Helper()
	files, err := filepath.Glob("../../sdk/shared/wire/testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no recorded conversations: %v", err)
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for conversation := range strings.SplitSeq(string(text), "\nconversation\n") {
			if frames := clientFrames(conversation); len(frames) > 0 {
				conversations = append(conversations, frames)
			}
		}
	}
	return conversations
}

func clientFrames(conversation string) (frames []byte) {
	greeted := false
	for line := range strings.Lines(conversation) {
		digits, ours := strings.CutPrefix(strings.TrimSpace(line), "> ")
		body, err := hex.DecodeString(digits)
		if !ours || err != nil {
			continue
		}
		if greeted {
			frames = append(binary.BigEndian.AppendUint32(frames, uint32(len(body))), body...)
		}
		greeted = true
	}
	return frames
}

// pipeListener gives out connections made in this process.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

// connect is a client that has shaken hands.
func (l *pipeListener) connect(t testing.TB, timeout int32) *client {
	near, far := net.Pipe()
	l.conns <- far
	c := newClient(t, near)
	c.session = c.shake(&wire.ConnectRequest{TimeoutMillis: timeout})
	return c
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error   { close(l.closed); return nil }
func (l *pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe", Net: "pipe"} }

// FuzzRequest sends any request twice, with a ping between them and a read behind. Whatever it is, it is answered, in its
// turn and in the form that its kind has; and the connection goes on, unless the answer is one that ends it.
// Fuzz it with -fuzzminimizetime 1x, as FuzzConnection.
func FuzzRequest(f *testing.F) {
	for _, conversation := range recorded(f) {
		for frames := wire.NewReader(bytes.NewReader(conversation), len(conversation)); ; {
			frame, err := frames.Next()
			if err != nil {
				break // the end, as each was cut from a connection
			}
			h, body, err := wire.DecodeRequestHeader(frame)
			if err != nil {
				f.Fatal(err)
			}
			f.Add(int32(h.Kind), bytes.Clone(body))
		}
	}
	pipes := &pipeListener{conns: make(chan net.Conn), closed: make(chan struct{})}
	serving(f, core.Config{}, zookeeper.Config{Listener: pipes, Users: bob})
	f.Fuzz(func(t *testing.T, number int32, body []byte) {
		kind := sdk.OpKind(number)
		if kind == sdk.OpPing || len(body) > 1<<16 {
			return // a ping has no turn, and long frames are tried elsewhere
		}
		c := pipes.connect(t, 10_000)
		defer c.socket.Close()
		go c.write(slices.Concat(framed(1, kind, body), framed(wire.XidPing, sdk.OpPing, nil), framed(2, kind, body),
			framed(3, sdk.OpExists, []byte("\x00\x00\x00\x01/\x00"))))
		for xid := int32(1); xid <= 2; xid++ {
			if code := c.expectForm(xid, kind); endsWith(kind, code) {
				c.expectClosed()
				return
			}
		}
		if code := c.expectForm(3, sdk.OpExists); code != sdk.OK {
			t.Errorf("a read of the root behind it: %v", code)
		}
	})
}

// framed is a request of any kind with any body.
func framed(xid int32, kind sdk.OpKind, body []byte) []byte {
	frame := binary.BigEndian.AppendUint32(nil, uint32(8+len(body)))
	frame = binary.BigEndian.AppendUint32(frame, uint32(xid))
	return append(binary.BigEndian.AppendUint32(frame, uint32(kind)), body...)
}

// expectForm reads the reply to xid, past events and pings. What it says must be all there is in it.
func (c *client) expectForm(xid int32, kind sdk.OpKind) sdk.Code {
	c.t.Helper()
	for {
		frame, err := c.frames.Next()
		if err != nil {
			c.t.Fatalf("no reply to %d: %v", xid, err)
		}
		h, body, err := wire.DecodeReplyHeader(frame)
		if err != nil {
			c.t.Fatal(err)
		}
		if h.Xid == wire.XidEvent || h.Xid == wire.XidPing {
			continue
		}
		var m sdk.Message
		if err := wire.DecodeReply(h, kind, body, &m); err != nil || h.Xid != xid {
			c.t.Fatalf("the reply %x to %d, want one to %d: %v", frame, h.Xid, xid, err)
		}
		if h.Code == sdk.CodeMarshallingError {
			m.Kind = sdk.OpError // what nobody can read has no kind
		}
		again := wire.AppendReply(nil, xid, &m)
		if rest := again[4+len(frame)-len(body):]; !bytes.Equal(rest, body) {
			c.t.Fatalf("the reply %x says no more than %x", frame, rest)
		}
		return h.Code
	}
}

// endsWith reports whether the reply is the last of its connection.
func endsWith(kind sdk.OpKind, code sdk.Code) bool {
	switch kind {
	case sdk.OpAuth, sdk.OpSASL, sdk.OpSetWatches, sdk.OpSetWatches2: // no client looks at the reply to the last two
		return code != sdk.OK
	}
	return kind == sdk.OpCloseSession && code == sdk.OK || code == sdk.CodeUnimplemented
}
