package admission

import (
	"crypto/tls"
	"errors"
	"net"
	"testing"
)

func TestClientThatHasLeftGetsNoTurn(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	conn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	c, hello := New(electionTimeout), &tls.ClientHelloInfo{Conn: conn}
	if err := c.AdmitTLS(hello); err != nil {
		t.Fatalf("a client that waits: %v", err)
	}
	waiting := c.queue.add(conn)
	client.Close()
	_, _ = conn.Read(make([]byte, 1)) // until the end has arrived
	c.endRound(0)
	queued, arriving := <-waiting.outcome, c.AdmitTLS(hello)
	if s := c.State(); !errors.Is(queued, errGone) || !errors.Is(arriving, errGone) || s.Admitted != 1 || s.Abandoned != 2 {
		t.Errorf("in the queue: %v; on arrival: %v; %+v", queued, arriving, s)
	}
}
