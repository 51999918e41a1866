package zkconn

import (
	"bytes"
	"encoding/binary"
	"net"
	"testing"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// recorder is a socket that keeps each write.
type recorder struct {
	net.Conn
	writes [][]byte
}

func (r *recorder) Write(b []byte) (int, error) {
	r.writes = append(r.writes, bytes.Clone(b))
	return len(b), nil
}

// answering returns a connection whose server sends frames with these headers and no bodies.
func answering(headers ...wire.ReplyHeader) (*Conn, *recorder) {
	var frames []byte
	for _, h := range headers {
		frames = binary.BigEndian.AppendUint32(frames, 16)
		frames = binary.BigEndian.AppendUint32(frames, uint32(h.Xid))
		frames = binary.BigEndian.AppendUint64(frames, uint64(h.Zxid))
		frames = binary.BigEndian.AppendUint32(frames, uint32(h.Code))
	}
	socket := new(recorder)
	return &Conn{Socket: socket, Frames: wire.NewReader(bytes.NewReader(frames), wire.DefaultFrameLimit)}, socket
}

var remove = &sdk.Op{Kind: sdk.OpDelete, Path: "/node"}

func TestOneWriteForManyRequests(t *testing.T) {
	c, socket := answering()
	for range 5 {
		if err := c.Queue(remove); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if err := c.Flush(); err != nil || len(socket.writes) != 1 || bytes.Count(socket.writes[0], []byte(remove.Path)) != 5 {
			t.Errorf("the writes are %q; error %v", socket.writes, err)
		}
	}
}

func TestRepliesMustComeInOrder(t *testing.T) {
	c, _ := answering(
		wire.ReplyHeader{Xid: wire.XidEvent}, wire.ReplyHeader{Xid: 1, Zxid: 7, Code: sdk.CodeNoNode},
		wire.ReplyHeader{Xid: wire.XidPing}, wire.ReplyHeader{Xid: 1},
	)
	if reply, err := c.Do(remove); err != nil || reply.Code != sdk.CodeNoNode || c.Events != 1 {
		t.Errorf("the reply is %+v after %d events; error %v", reply, c.Events, err)
	}
	if _, err := c.Do(&sdk.Op{Kind: sdk.OpPing}); err != nil || c.Pending() != 0 || c.Session.Zxid != 7 {
		t.Errorf("after a ping, %d requests are pending at zxid %d; error %v", c.Pending(), c.Session.Zxid, err)
	}
	if _, err := c.Do(remove); err == nil {
		t.Error("the client has accepted the reply to another request")
	}
}
