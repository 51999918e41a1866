package sizes

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/tools/zkconn"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// session is a client that pipelines requests and counts events. One goroutine uses it.
type session struct{ zkconn.Conn }

// dial opens a session. A failure is in s.err.
func (s *server) dial() *session {
	c := &session{}
	if s.err == nil {
		s.err = c.connect(s.ZooKeeper)
	}
	return c
}

// connect opens the session, or resumes it on a new connection.
func (c *session) connect(address string) error {
	socket, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	c.Conn = zkconn.Conn{Socket: socket, Frames: wire.NewReader(socket, 1<<30), Timeout: serverTimeout, Session: c.Session, Events: c.Events}
	if err := c.Connect(40 * time.Second); err != nil {
		return errors.Join(err, socket.Close())
	}
	return nil
}

// each sends n requests, with up to 256 in flight. All of them must succeed.
func (c *session) each(n int, op func(i int) sdk.Op) error {
	const window = 256
	for sent, received := 0, 0; received < n; received++ {
		if sent < n && sent-received < window/2 {
			for ; sent < min(n, received+window); sent++ {
				if err := c.Queue(new(op(sent))); err != nil {
					return err
				}
			}
			if err := c.Flush(); err != nil {
				return err
			}
		}
		reply, err := c.NextReply()
		if err := errors.Join(err, reply.Code.Err()); err != nil {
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
	if err := c.do(op); err != nil {
		return sdk.Result{}, err
	}
	return c.Result()
}

// expectEvents checks the number of events since the last call.
func (c *session) expectEvents(want int) error {
	got := c.Events
	c.Events = 0
	if got != want {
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
