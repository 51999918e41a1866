package main

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"
)

// redisCommands returns a GET or a SET for each key in Redis' protocol, and the reply that all of them must get.
func redisCommands(what string) (commands [][]byte, reply string) {
	for i := range keys {
		name := key(i)[1:]
		if what == "set" {
			commands = append(commands, fmt.Appendf(nil, "*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n", len(name), name, len(value), value))
		} else {
			commands = append(commands, fmt.Appendf(nil, "*2\r\n$3\r\nGET\r\n$%d\r\n%s\r\n", len(name), name))
		}
	}
	if what == "set" {
		return commands, "+OK\r\n"
	}
	return commands, fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
}

// redisClient is a connection whose commands all get the same reply.
type redisClient struct {
	net.Conn
	in    *bufio.Reader
	reply string
}

// dialRedis connects, and waits until the connection has its session. The connection works for so long and for patience more.
func dialRedis(ctx context.Context, server, reply string, d time.Duration) (*redisClient, error) {
	conn, err := (&net.Dialer{Timeout: patience}).DialContext(ctx, "tcp", server)
	if err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Now().Add(d + patience))
	c := &redisClient{Conn: conn, in: bufio.NewReader(conn), reply: "+PONG\r\n"}
	if _, err = conn.Write([]byte("PING\r\n")); err == nil {
		err = c.hear()
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	c.reply = reply
	return c, nil
}

// hear reads one reply, and fails at the first byte that is not as expected.
func (c *redisClient) hear() error {
	for rest := c.reply; rest != ""; {
		got, err := c.in.Peek(min(max(c.in.Buffered(), 1), len(rest)))
		if err != nil {
			return err
		}
		if string(got) != rest[:len(got)] {
			return fmt.Errorf("the plugin replies %q, not %q", got, rest)
		}
		rest = rest[len(got):]
		_, _ = c.in.Discard(len(got)) // they are buffered
	}
	return nil
}

// layRedis sets all keys.
func layRedis(ctx context.Context, server string) error {
	commands, reply := redisCommands("set")
	c, err := dialRedis(ctx, server, reply, 0)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Write(slices.Concat(commands...)) // the replies fit into the socket's buffer
	for i := 0; i < keys && err == nil; i++ {
		err = c.hear()
	}
	return err
}

// loadRedis puts a load of GET or SET on a server, in the way of 'grove bench'.
func loadRedis(ctx context.Context, server string, l load) (measured, error) {
	commands, reply := redisCommands(l.what)
	clients := make([]*redisClient, l.sessions)
	for i := range clients {
		c, err := dialRedis(ctx, server, reply, l.duration)
		if err != nil {
			return measured{}, err
		}
		defer c.Close()
		clients[i] = c
	}
	times := make([][]time.Duration, l.sessions)
	start := time.Now()
	err := together(l.sessions, func(i int) (err error) {
		times[i], err = clients[i].pump(commands, l.depth, start.Add(l.duration))
		return err
	})
	return summary(slices.Concat(times...), start), err
}

// pump keeps depth random commands unanswered until the end, and returns how long each took. It answers the replies that
// came together with one write.
func (c *redisClient) pump(commands [][]byte, depth int, end time.Time) (times []time.Duration, err error) {
	var sent []time.Time // of the commands without a reply, oldest first
	var out []byte
	for {
		now := time.Now()
		for out = out[:0]; len(sent) < depth && now.Before(end); sent = append(sent, now) {
			out = append(out, commands[rand.IntN(len(commands))]...)
		}
		if len(sent) == 0 {
			return times, nil
		}
		if len(out) > 0 {
			if _, err := c.Write(out); err != nil {
				return times, err
			}
		}
		for more := true; more; more = len(sent) > 0 && c.in.Buffered() > 0 {
			if err := c.hear(); err != nil {
				return times, err
			}
			times, sent = append(times, time.Since(sent[0])), sent[1:]
		}
	}
}
