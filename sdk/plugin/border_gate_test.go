package plugin

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/budget"
	"github.com/grove-coordination/grove/sdk/plugin/pluginpb"
)

// gatedCore is a fakeCore with a budget of 8 MiB.
type gatedCore struct {
	fakeCore
	budget  *budget.Budget
	refused chan string
}

type gatedClient struct {
	*budget.Account
	core *gatedCore
}

func newGatedCore(t *testing.T) *gatedCore {
	c := &gatedCore{budget: budget.New(8 << 20), refused: make(chan string, 1)}
	go c.budget.Run(t.Context())
	return c
}

func (c *gatedCore) Admit(_, address string, disconnect func(error)) sdk.Client {
	return gatedClient{c.budget.Open(address, disconnect), c}
}

func (c gatedClient) Hold() sdk.Hold { return c.Account.Hold() }
func (c gatedClient) MaxWrite() int  { return 0 }

func (c gatedClient) RefuseLarge(who []sdk.Identity, op *sdk.Op) *sdk.Rejection {
	c.core.refused <- fmt.Sprint(who[0].ID, " ", op.Kind, " ", op.Path)
	return nil
}

func openGated(t *testing.T, host sdk.Host) sdk.Session {
	t.Helper()
	session, err := host.Open(t.Context(), sdk.Login{})
	if err != nil {
		t.Fatal(err)
	}
	return session
}

// endOf reads a session until it ends, or for a minute.
func endOf(t *testing.T, session sdk.Session) error {
	defer time.AfterFunc(time.Minute, func() { _ = session.Close() }).Stop()
	for {
		if _, err := session.Next(t.Context(), make([]sdk.Message, 8)); err != nil {
			return err
		}
	}
}

func TestTheGateEndsOnlyTheSessionThatHoldsTooMuchAtTheBorder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const reason = "replies and events that it has not read"
		core := newGatedCore(t)
		host, _ := connect(t, core)
		greedy, other := openGated(t, host), openGated(t, host)
		// The event fills the window.
		_ = greedy.Submit(t.Context(), 0, &sdk.Op{Watch: true, Path: strings.Repeat("x", 1<<20), Version: 5 << 20})
		time.Sleep(2 * time.Second)
		if err := endOf(t, greedy); !errors.Is(err, sdk.ErrSessionClosed) || !strings.Contains(err.Error(), reason) {
			t.Errorf("the session has ended with %q, want %q", err, reason)
		}
		_ = other.Submit(t.Context(), 0, &sdk.Op{Version: 1 << 20})
		collect(t, 1, other.Next)
		if synctest.Wait(); core.budget.Used(sdk.ForReply)+core.budget.Used(sdk.ForWork) != 0 {
			t.Error("the border still holds memory")
		}
	})
}

func TestASessionThatTheServerDelaysHasNotStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := newGatedCore(t)
		core.hold = make(chan struct{})
		host, _ := connect(t, core)
		session := openGated(t, host)
		_ = session.Submit(t.Context(), 0, &sdk.Op{})
		_ = session.Submit(t.Context(), 0, &sdk.Op{Data: make([]byte, 5<<20)})
		time.Sleep(5 * time.Second)
		if held := core.budget.Used(sdk.ForWork); held != 5<<20 {
			t.Errorf("the operation that waits counts with %d bytes", held)
		}
		close(core.hold)
		collect(t, 2, session.Next)
	})
}

func TestTheGateEndsAPluginThatStallsInALargeFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := make(chan *pluginpb.Packet, 5)
		for range cap(up) {
			up <- &pluginpb.Packet{Frames: [][]byte{make([]byte, 1<<20)}, More: true}
		}
		b, why := newBorder(&end{in: up, cut: t.Context().Done()}, newGatedCore(t), &traffic{}, nil), make(chan error, 1)
		b.abort = func(err error) { why <- err }
		go b.run(t.Context())
		if err := <-why; !errors.Is(err, sdk.ErrOverwhelmed) {
			t.Errorf("the stream has ended with %v", err)
		}
	})
}

func TestARefusalForSizeCrossesTheBorder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core := newGatedCore(t)
		host, _ := connect(t, core)
		refusal := sdk.Admit(host, "", "", nil).RefuseLarge([]sdk.Identity{{Scheme: "sasl", ID: "ann"}}, &sdk.Op{Kind: sdk.OpSetData, Path: "/a"})
		if got := <-core.refused; got != "ann setData /a" || refusal.Reason != sdk.ReasonTooLarge {
			t.Errorf("the gate is told %q, and the frontend %v", got, refusal)
		}
	})
}
