package client

import (
	"errors"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// answerLogin gives the next connection its session, and answers its login with a code.
func (s *server) answerLogin(code sdk.Code) *peer {
	p, _ := s.accept()
	xid, op := p.welcome(time.Minute).expect(sdk.OpAuth)
	if xid != wire.XidGrove || op.Scheme != sdk.SchemeAccount || string(op.Data) != "ann:secret" {
		s.t.Errorf("the login is %s %s, with the xid %d", op.Scheme, op.Data, xid)
	}
	p.reply(xid, sdk.Message{Kind: sdk.OpAuth, Code: code})
	return p
}

var ann = Credential{Scheme: sdk.SchemeAccount, Secret: []byte("ann:secret")}

func TestDialFailsWithAWrongLogin(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := newServer(t)
		dialed := later(func() (*Client, error) { return Dial(t.Context(), s.config(ann)) })
		s.answerLogin(sdk.CodeAuthFailed).gone()
		if _, err := dialed(); !errors.Is(err, sdk.ErrWrongLogin) || errors.Is(err, sdk.ErrRevoked) {
			t.Errorf("Dial: %v", err)
		}
	})
}

// A client logs in on each connection. One without a login does not extend the time for which it counts on its locks.
func TestRevokedLoginEndsTheClient(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := newServer(t)
		ready := dial(t, s.config(ann))
		p := s.answerLogin(sdk.OK)
		c := <-ready
		p.nc.Close()
		p = s.answerLogin(sdk.OK)
		time.Sleep(time.Second)
		until := c.AliveUntil()
		p.nc.Close()
		s.answerLogin(sdk.CodeAuthFailed)
		<-c.Done()
		if err := c.Err(); !errors.Is(err, sdk.ErrRevoked) || !errors.Is(err, sdk.CodeAuthFailed) {
			t.Errorf("the client has ended with %v", err)
		}
		if got := c.AliveUntil(); !got.Equal(until) {
			t.Errorf("the refused connection has added %v", got.Sub(until))
		}
	})
}

// The server would take the client for ClickHouse, and give it other codes.
func TestClientNamesItselfWhenItAsksForKeepersFlags(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		s := newServer(t)
		ready := dial(t, s.config(ann))
		p := s.answerLogin(sdk.OK)
		c := <-ready
		read := later(func() (sdk.Result, error) {
			return c.Do(t.Context(), sdk.Op{Kind: sdk.OpGetData, Path: wire.KeeperFlagsPath})
		})
		xid, _ := p.expect(sdk.OpGetData)
		p.reply(xid, sdk.Message{Kind: sdk.OpGetData})
		if _, err := read(); err != nil || xid != wire.XidGrove {
			t.Errorf("the read has the xid %d: %v", xid, err)
		}
	})
}

// A cluster without accounts has no reasons for reads, so the client asks only for the first.
func TestUnexplainedReadsCostOneRequest(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		_, p, c := connected(t)
		for i := range 3 {
			listed := later(func() ([]string, error) {
				names, _, err := c.Children(t.Context(), "/private")
				return names, err
			})
			xid, _ := p.expect(sdk.OpGetChildren2)
			p.reply(xid, sdk.Message{Kind: sdk.OpGetChildren2, Code: sdk.CodeNoAuth})
			if i == 0 {
				xid, _ = p.expect(sdk.OpGetData)
				p.reply(xid, sdk.Message{Kind: sdk.OpGetData, Code: sdk.CodeNoNode})
			}
			if _, err := listed(); !errors.Is(err, sdk.CodeNoAuth) {
				t.Fatalf("list: %v", err)
			}
		}
	})
}
