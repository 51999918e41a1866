package sizes

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/wire"
)

// session is a client that pipelines requests and counts events. One goroutine uses it.
type session struct {
	conn   net.Conn
	frames *wire.Reader
	info   wire.ConnectResponse
	header wire.ReplyHeader // of the last reply
	body   []byte           // of the last reply
	events int
}

// dial opens a session. A failure is in s.err.
func (s *server) dial() *session {
	c := &session{}
	if s.err == nil {
		s.err = c.connect(s.ZooKeeper)
	}
	return c
}

// connect opens the session, or resumes it on a new connection.
func (c *session) connect(address string) (err error) {
	if c.conn, err = net.Dial("tcp", address); err != nil {
		return err
	}
	c.frames = wire.NewReader(c.conn, 1<<30)
	hello := wire.ConnectRequest{TimeoutMillis: 40_000, SessionID: c.info.SessionID, Password: c.info.Password[:]}
	sent := c.send(wire.AppendConnectRequest(nil, &hello))
	body, err := c.frames.Next()
	if err = errors.Join(sent, err); err != nil {
		return errors.Join(err, c.conn.Close())
	}
	return wire.DecodeConnectResponse(body, &c.info)
}

func (c *session) send(frames []byte) error {
	if err := c.conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	_, err := c.conn.Write(frames)
	return err
}

// receive reads up to the next reply, and returns its code as an error.
func (c *session) receive() error {
	for ; ; c.events++ {
		frame, err := c.frames.Next()
		if err != nil {
			return err
		}
		if c.header, c.body, err = wire.DecodeReplyHeader(frame); err != nil || c.header.Xid != -1 {
			return errors.Join(err, c.header.Code.Err())
		}
	}
}

// each sends n requests, with up to 256 in flight. All of them must succeed.
func (c *session) each(n int, op func(i int) sdk.Op) (err error) {
	const window = 256
	var out []byte
	for sent, received := 0, 0; received < n; received++ {
		if sent < n && sent-received < window/2 {
			for out = out[:0]; sent < min(n, received+window); sent++ {
				if out, err = wire.AppendRequest(out, int32(sent+1), new(op(sent))); err != nil {
					return err
				}
			}
			if err := c.send(out); err != nil {
				return err
			}
		}
		if err := c.receive(); err != nil {
			return fmt.Errorf("request %d of %d: %w", received+1, n, err)
		}
	}
	return nil
}

// do sends requests one after the other.
func (c *session) do(ops ...sdk.Op) error {
	for _, op := range ops {
		if err := c.each(1, func(int) sdk.Op { return op }); err != nil {
			return err
		}
	}
	return nil
}

// ask sends a request and decodes the reply.
func (c *session) ask(op sdk.Op) (sdk.Result, error) {
	var m sdk.Message
	err := c.do(op)
	if err == nil {
		err = wire.DecodeReply(c.header, op.Kind, c.body, &m)
	}
	return m.Result, err
}

// expectEvents checks the number of events since the last call.
func (c *session) expectEvents(want int) error {
	got := c.events
	if c.events = 0; got != want {
		return fmt.Errorf("%d events arrived, want %d", got, want)
	}
	return nil
}

// probe writes with pauses of 5 ms until done is closed, and notes the time of each write.
func (c *session) probe(done <-chan struct{}, writes *[]time.Duration) error {
	for {
		began := time.Now()
		if err := c.do(set("/", nil)); err != nil {
			return err
		}
		*writes = append(*writes, time.Since(began))
		select {
		case <-done:
			return nil
		case <-time.After(probePause):
		}
	}
}

var openACL = sdk.OpenACL()

func create(path string, data []byte) sdk.Op {
	return sdk.Op{Kind: sdk.OpCreate, Path: path, Data: data, ACL: openACL}
}

func sequential(path string) sdk.Op {
	return sdk.Op{Kind: sdk.OpCreate, Path: path, Mode: sdk.ModePersistentSequential, ACL: openACL}
}

func set(path string, data []byte) sdk.Op {
	return sdk.Op{Kind: sdk.OpSetData, Path: path, Data: data, Version: sdk.AnyVersion}
}

func remove(path string) sdk.Op {
	return sdk.Op{Kind: sdk.OpDelete, Path: path, Version: sdk.AnyVersion}
}
