package main

import (
	"context"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk"
)

func TestLockOutlastsTheFrontend(t *testing.T) {
	simulate(t, func(s *site) {
		c := s.shop
		first, second := c.session(`{"Name":"job"}`), c.session("")
		c.expect("PUT kv/shop/lock?acquire="+first, yes)
		c.expect("PUT kv/shop/lock?acquire="+first, yes)
		c.expect("PUT kv/shop/lock plain", yes)
		held := `200 [{"LockIndex":1,*` + first + "*"
		c.expectAfter("GET kv/shop/lock?index="+c.expect("GET kv/shop/lock", held), s.cancel, held)
		s.start()
		c.expect("GET session/info/"+first, `200 *"Name":"job"*`)
		c.expect("PUT kv/shop/lock?acquire="+second, no)
		c.expect("PUT kv/shop/lock?release="+second, no)
		c.expect("PUT kv/shop/lock?release="+first, yes)
		c.expect("PUT kv/shop/lock?acquire="+second, yes)
		c.expect("GET kv/shop/lock", `200 [{"LockIndex":2,*`+second+"*")
	})
}

func TestEndOfASessionFreesItsLockAfterTheDelay(t *testing.T) {
	for behavior, left := range map[string]string{"release": `200 *"Value":null,"CreateIndex"*`, "delete": "404"} {
		for _, destroy := range []bool{false, true} {
			simulate(t, func(s *site) {
				c := s.shop
				first, second := c.session(`{"TTL":"10s","Behavior":"`+behavior+`"}`), c.session("")
				c.expect("PUT kv/shop/lock?acquire="+first, yes)
				time.Sleep(19 * time.Second)
				c.expect("PUT session/renew/"+first, `200 *"TTL":"10s"*`)
				if destroy {
					c.expect("PUT session/destroy/"+first, yes)
				} else {
					time.Sleep(20 * time.Second)
				}
				time.Sleep(13 * time.Second)
				c.expect("GET kv/shop/lock", left)
				c.expect("PUT session/renew/"+first, "404 *")
				c.expect("PUT kv/shop/lock?acquire="+first, "500 invalid session")
				c.expect("PUT kv/shop/lock?acquire="+second, no)
				time.Sleep(5 * time.Second)
				c.expect("PUT kv/shop/lock?acquire="+second, yes)

				time.Sleep(30 * time.Second)
				if records := must(s.admin.Children(s.t.Context(), s.front.records)); len(records) != 1 || records[0] != second {
					s.t.Errorf("the records are %v, want %s", records, second)
				}
			})
		}
	}
}

// overtakingHost calls a function between a read of keys and its reply.
type overtakingHost struct {
	sdk.Host
	overtake func()
}

func (h *overtakingHost) GetKeys(ctx context.Context, who []sdk.Identity, root sdk.KeyRoot, r sdk.KeyRequest) (sdk.KeyStepResult, error) {
	defer h.overtake()
	return h.Host.GetKeys(ctx, who, root, r)
}

func TestWriteNoticesAChangeAfterItsRead(t *testing.T) {
	simulate(t, func(s *site) {
		c := s.shop
		first, second := c.session(`{"LockDelay":"0s"}`), c.session("")
		overtakeWith := func(request string) {
			host := s.front.host
			s.front.host = &overtakingHost{host, func() { s.front.host = host; c.expect(request, yes) }}
		}
		overtakeWith("PUT kv/shop/lock?acquire=" + first)
		c.expect("PUT kv/shop/lock?acquire="+second, no)
		overtakeWith("PUT session/destroy/" + first)
		c.expect(txn(`check-session shop/lock "Session":"`+first+`"`, "set shop/guarded"), "409 *")
		overtakeWith("PUT kv/shop/a?flags=7")
		c.expect("PUT kv/shop/a", yes)
		index := c.expect("GET kv/shop/a", `200 *"Flags":0*`)
		overtakeWith("PUT kv/shop/a")
		c.expect("PUT kv/shop/a?cas="+index, no)
	})
}
