// Package wire speaks the NATS protocol to a server in the same process.
//
// It carries messages byte for byte. nats.go cannot, because it has no way to write a status line such as
// "NATS/1.0 408 Request Timeout". Packages embedded and hold use it to pass on JetStream's requests and answers.
package wire

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"
)

const maxUnsent = 64 << 20 // bytes of a connection that the server has not read yet

var (
	errTooLarge = errors.New("the message or its subject is too large") // the server would close the connection
	errBehind   = errors.New("the NATS server does not keep up")
)

// Msg is a message.
type Msg struct {
	Subject, Reply string
	Header         []byte // from "NATS/1.0" through the empty line; may be empty
	Data           []byte
}

// Status returns the code in the first line of the header, such as "408", or "" if there is none.
func (m Msg) Status() string {
	if rest, ok := bytes.CutPrefix(m.Header, []byte("NATS/1.0 ")); ok && len(rest) >= 3 {
		return string(rest[:3])
	}
	return ""
}

// Conn is a connection that does not hear its own messages. Many goroutines may use it, and sending never waits.
type Conn struct {
	pipe       net.Conn
	maxPayload int
	filled     chan struct{}  // tells the writer that out has bytes
	closed     chan struct{}  // is closed when the reader has ended
	running    sync.WaitGroup // the reader and the writer, which end with the pipe

	mu    sync.Mutex // guards the fields below
	out   []byte
	pongs []chan struct{} // one for each PING that has no answer yet
}

// Dial connects to a server, and logs in with a name and a key, which may be nil. One goroutine calls handle for each
// message, with the id of its subscription.
func Dial(s *server.Server, name string, key nkeys.KeyPair, handle func(c *Conn, id string, m Msg)) (*Conn, error) {
	pipe, err := s.InProcessConn()
	if err != nil {
		return nil, err
	}
	c := &Conn{pipe: pipe, filled: make(chan struct{}, 1), closed: make(chan struct{})}
	in := bufio.NewReader(pipe)
	if err := c.logIn(in, name, key); err != nil {
		return nil, errors.Join(err, pipe.Close())
	}
	c.running.Go(c.write)
	c.running.Go(func() {
		for c.read(in, handle) == nil {
		}
		_ = pipe.Close()
		close(c.closed)
	})
	return c, nil
}

// logIn reads the server's greeting and queues the answer.
func (c *Conn) logIn(in *bufio.Reader, name string, key nkeys.KeyPair) error {
	line, err := in.ReadBytes('\n')
	if err != nil {
		return err
	}
	var info server.Info
	if err := json.Unmarshal(bytes.TrimPrefix(line, []byte("INFO")), &info); err != nil {
		return err
	}
	c.maxPayload = int(info.MaxPayload)
	login := server.ClientOpts{Name: name, Headers: true, NoResponders: true}
	if key != nil {
		signature, err := key.Sign([]byte(info.Nonce))
		if err != nil {
			return err
		}
		login.Sig = base64.RawURLEncoding.EncodeToString(signature)
		if login.Nkey, err = key.PublicKey(); err != nil {
			return err
		}
	}
	text, err := json.Marshal(login)
	c.send("CONNECT %s\r\n", text)
	return err
}

// read handles the next operation of the server.
func (c *Conn) read(in *bufio.Reader, handle func(*Conn, string, Msg)) error {
	line, err := in.ReadString('\n')
	if err != nil {
		return err
	}
	// Not strings.Fields: a subject may contain other white space.
	words := strings.FieldsFunc(strings.TrimSuffix(line, "\r\n"), func(r rune) bool { return r == ' ' })
	switch op, _, _ := strings.Cut(line, " "); op {
	case "PING\r\n":
		c.send("PONG\r\n")
	case "PONG\r\n":
		c.mu.Lock()
		close(c.pongs[0])
		c.pongs = c.pongs[1:]
		c.mu.Unlock()
	case "MSG": // subject id [reply] size
		words = append(words[:len(words)-1], "0", words[len(words)-1])
		fallthrough
	case "HMSG": // subject id [reply] header-size size
		header, _ := strconv.Atoi(words[len(words)-2])
		size, _ := strconv.Atoi(words[len(words)-1])
		all := make([]byte, size+len("\r\n"))
		if _, err := io.ReadFull(in, all); err != nil {
			return err
		}
		header = min(header, size)
		m := Msg{Subject: words[1], Header: all[:header], Data: all[header:size]}
		if len(words) == 6 {
			m.Reply = words[3]
		}
		handle(c, words[2], m)
	}
	return nil
}

func (c *Conn) write() {
	for {
		select {
		case <-c.closed:
			return
		case <-c.filled:
		}
		c.mu.Lock()
		out := c.out
		c.out = nil
		c.mu.Unlock()
		_, _ = c.pipe.Write(out) // the reader notices a closed pipe
	}
}

func (c *Conn) send(format string, v ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue(format, v...)
}

// queue hands bytes to the writer. The caller holds mu.
func (c *Conn) queue(format string, v ...any) {
	select {
	case <-c.closed:
		return
	case c.filled <- struct{}{}:
	default:
	}
	c.out = fmt.Appendf(c.out, format, v...)
}

// fits reports whether the server accepts an operation with these words and a few numbers.
func fits(words ...string) bool {
	const numbers = 32
	return len(strings.Join(words, " "))+numbers <= server.MAX_CONTROL_LINE_SIZE
}

// Subscribe subscribes to a subject, in a queue group unless that is "". The caller chooses the id.
func (c *Conn) Subscribe(id, subject, group string) error {
	if !fits(id, subject, group) {
		return errTooLarge
	}
	if strings.ContainsAny(subject+group, " \t\r\n") {
		return server.ErrBadSubject
	}
	c.send("SUB %s %s %s\r\n", subject, group, id)
	return nil
}

// Unsubscribe ends a subscription.
func (c *Conn) Unsubscribe(id string) { c.send("UNSUB %s\r\n", id) }

// Publish sends a message.
func (c *Conn) Publish(m Msg) error { return c.publish("", m, "") }

// Forward sends a request whose reply subject belongs to another connection. The server reports a lack of responders only to
// the sender, so Forward subscribes to the reply subject for that moment, with the id.
func (c *Conn) Forward(id string, m Msg) error {
	if m.Reply == "" {
		return c.Publish(m)
	}
	return c.publish("SUB "+m.Reply+" "+id+"\r\n", m, "UNSUB "+id+"\r\n")
}

func (c *Conn) publish(before string, m Msg, after string) error {
	size := len(m.Header) + len(m.Data)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case len(c.out) > maxUnsent:
		return errBehind
	case size > c.maxPayload || !fits(m.Subject, m.Reply):
		return errTooLarge
	case len(m.Header) == 0:
		c.queue("%sPUB %s %s %d\r\n%s\r\n%s", before, m.Subject, m.Reply, size, m.Data, after)
	default:
		c.queue("%sHPUB %s %s %d %d\r\n%s%s\r\n%s", before, m.Subject, m.Reply, len(m.Header), size, m.Header, m.Data, after)
	}
	return nil
}

// Flush waits until the server has processed all that was sent, and handle has had all that the server sent before.
func (c *Conn) Flush() error {
	pong := make(chan struct{})
	c.mu.Lock()
	c.pongs = append(c.pongs, pong)
	c.queue("PING\r\n")
	c.mu.Unlock()
	select {
	case <-pong:
		return nil
	case <-c.closed:
		return net.ErrClosed
	}
}

// Wait waits until the connection is closed and its goroutines have ended.
func (c *Conn) Wait() { c.running.Wait() }

// Close closes the connection and waits for its goroutines.
func (c *Conn) Close() {
	_ = c.pipe.Close()
	c.running.Wait()
}
