package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/sdk/access"
)

const yes, no = "200 true", "200 false"

func TestKeys(t *testing.T) {
	simulate(t, func(s *site) {
		c := s.shop
		c.expect("GET kv/shop/a", "404")
		c.expect("PUT kv/shop/a?cas=0&flags=18446744073709551615 1", yes)
		index := c.expect("GET kv/shop/a", `200 [{"LockIndex":0,"Key":"shop/a","Flags":18446744073709551615,"Value":"MQ==",*}]`)
		c.expect("PUT kv/shop/a?cas=0 2", no)
		c.expect("PUT kv/shop/a?cas="+index+" 2", yes)
		c.expect("DELETE kv/shop/a?cas="+index, no)
		c.expect("GET kv/shop/a", `200 *"Flags":0,"Value":"Mg=="*`)
		for _, key := range []string{"a/", "a//../b", "a-%25%20树"} {
			c.expect("PUT kv/shop/"+key+"?flags=1", yes)
		}
		c.expect("GET kv/shop/?keys", `200 ["shop/a","shop/a-% 树","shop/a/","shop/a//../b"]`)
		c.expect("GET kv/shop/?keys&separator=/", `200 ["shop/a","shop/a-% 树","shop/a/"]`)
		c.expect("DELETE kv/shop/a/?recurse", yes)
		c.expect("DELETE kv/shop/a", yes)
		c.expect("GET kv/shop/?keys", `200 ["shop/a-% 树"]`)
	})
}

func TestKeyThatAnotherProtocolCreatesAgainHasNoFlagsAndNoHolder(t *testing.T) {
	simulate(t, func(s *site) {
		s.shop.expect("PUT kv/shop/a?flags=7&acquire="+s.shop.session(""), yes)
		must(s.admin.Delete(s.t.Context(), "/consul/shop/a"))
		s.shop.expect("GET kv/shop/?keys", "404")
		must(s.admin.Put(s.t.Context(), "/consul/shop/a", []byte("1")))
		s.shop.expect("GET kv/shop/a", `200 *"Flags":0,"Value":"MQ==","CreateIndex"*`)
	})
}

func TestTransactionAppliesAllOrNothing(t *testing.T) {
	simulate(t, func(s *site) {
		c := s.shop
		c.expect(txn(`set shop/a "Value":"MQ=="`, "set shop/b", "get shop/a"), `200 *"Value":null*"Value":null*"Value":"MQ=="*`)
		for _, failing := range []string{
			"check-not-exists shop/b", "get shop/a", "cas shop/b", "check-index shop/b", "check-session shop/b", "unlock shop/b",
		} {
			c.expect(txn("delete shop/a", failing), `409 {"Errors":[{"OpIndex":1,*`)
		}
		index := c.expect("GET kv/shop/a?raw", "200 1")
		c.expect(txn(`check-index shop/a "Index":`+index, "get-tree shop/"), `200 *"Value":null*"MQ=="*"shop/b"*`)
		c.expect(txn("delete-tree shop/", "set shop/b"), "200 *")
		c.expect("GET kv/shop/?keys", `200 ["shop/b"]`)
	})
}

func TestBlockingQueries(t *testing.T) {
	simulate(t, func(s *site) {
		c, id := s.shop, s.shop.session(`{"LockDelay":"0s"}`)
		for _, step := range [][3]string{
			{"a?raw", "PUT kv/shop/a 1", "200 1"},
			{"a?raw", "PUT kv/shop/a?acquire=" + id + " 2", "200 2"},
			{"a?stale", "PUT session/destroy/" + id, `200 *"Mg==","CreateIndex"*`},
			{"a?raw&wait=5s", "GET kv/shop/a", "200 2"},
			{"?keys", "PUT kv/shop/b", `200 ["shop/a","shop/b"]`},
			{"?keys", "DELETE kv/shop/a", `200 ["shop/b"]`},
			{"b?raw", "DELETE kv/shop/b", "404"},
		} {
			read := "GET kv/shop/" + step[0]
			index := c.expect(read, "*")
			s.bank.expect("PUT kv/bank/unrelated", yes)
			c.expectAfter(read+"&index="+index, func() { c.expect(step[1], "200 *") }, step[2])
			began := time.Now()
			c.expect(read+"&index="+index, step[2])
			if time.Since(began) > time.Minute {
				s.t.Errorf("a query that arrives after %s misses the change", step[1])
			}
		}
		remove := func() { s.manage(access.Request{Do: access.RemoveAccount, Name: "shop"}) }
		c.expectAfter("GET kv/shop/a?index="+c.expect("GET kv/shop/a", "404"), remove, "403 *")
	})
}

func TestAnotherTeamSeesAndChangesNothing(t *testing.T) {
	simulate(t, func(s *site) {
		id := s.shop.session("")
		s.shop.expect("PUT kv/shop/a?acquire="+id+" secret", yes)
		s.bank.expect("PUT kv/bank/a", yes)
		for _, request := range []string{
			"GET kv/shop/a", "GET kv/shop/missing", "GET kv/shop/?recurse", "PUT kv/shop/a", "PUT kv/shop/a?cas=1",
			"DELETE kv/shop/a", "DELETE kv/?recurse", txn("get shop/a"), txn("get-tree s"), txn("delete-tree s"),
			"PUT session/renew/" + id, "PUT session/destroy/" + id, "PUT kv/bank/a?acquire=" + id,
		} {
			for _, stranger := range []client{s.bank, {s, ""}, {s, "wrong"}} {
				stranger.expect(request, "403 *")
			}
		}
		s.bank.expect("GET kv/?keys", `200 ["bank/a"]`)
		s.bank.expect("GET session/list", "200 []")
		s.shop.expect("GET kv/shop/a", "200 *"+id+"*")
	})
}

func TestWaitPrettyAndTheLeader(t *testing.T) {
	simulate(t, func(s *site) {
		s.shop.expect("PUT kv/shop/a?wait=5000ms green", "200 true")
		s.shop.expect("PUT session/create?wait=5000ms", `200 {"ID":*}`)
		s.shop.expect("GET session/list?wait=5000ms", `200 [{*}]`)
		s.shop.expect("GET kv/shop/?keys&pretty", "200 [\n    \"shop/a\"\n]")
		s.shop.expect("GET kv/shop/a?raw&pretty", "200 green")
		s.shop.expect("DELETE kv/shop/a?wait=5000ms", "200 true")
		leader := must(s.server.Host().Status(t.Context())).Members[0].Addr
		client{site: s}.expect("GET status/leader", `200 "`+leader+`"`)
	})
}

func TestUnsupportedAndInvalidRequestsNameTheCause(t *testing.T) {
	simulate(t, func(s *site) {
		for _, test := range [][2]string{
			{"GET catalog/services", "501 GET /v1/catalog/services is not supported*"},
			{"GET session/create", "501 *"},
			{"PUT txns", "501 *"},
			{"GET kv/shop/a?ns=x", `400 *"ns" is not supported*`},
			{"GET session/list?index=1", `400 *"index" is not supported*`},
			{"GET kv/shop/a?dc=east", `400 *"east" is not supported*`},
			{"GET kv/shop/a?wait=1", "400 wait must be*"},
			{"PUT kv/shop/a?cas=", "400 cas must be*"},
			{"PUT kv/shop/a?cas=1;flags=1", "400 invalid query*"},
			{"PUT kv/shop/a?cas=1&acquire=x", "400 *cas and acquire conflict"},
			{"PUT kv/shop/a?acquire=../x", "500 invalid session"},
			{"PUT kv/shop/a%00label-delay", "400 *zero byte"},
			{"GET kv//shop/a", "400 *begins with a slash*"},
			{txn("lock shop/a"), "409 *invalid session*"},
			{"PUT txn []", `200 *"Results":[]}`},
			{"DELETE kv/", "400 the key is missing*"},
			{"PUT kv/shop/a " + strings.Repeat("x", maxBody+1), "413 *524288*"},
			{`PUT txn [{"Node":{}}]`, "400 *other than KV*"},
			{txn("swap shop/a"), `400 *"swap" is not supported`},
			{txn(`set shop/a "Namespace":"x"`), `400 *"Namespace"`},
			{txn(slices.Repeat([]string{"set shop/a"}, 129)...), "413 *128 operations"},
			{`PUT session/create {"Checks":["web"]}`, "400 health checks*"},
			{`PUT session/create {"TTL":"-1s"}`, "400 TTL must be*"},
			{`PUT session/create {"Behavior":"keep"}`, "400 Behavior must be*"},
			{"GET kv/shop/?keys", "404"},
		} {
			s.shop.expect(test[0], test[1])
		}
	})
}

func TestReadsHaveALimit(t *testing.T) {
	simulate(t, func(s *site) {
		value := strings.Repeat("x", maxBody)
		for i := range maxRead / maxBody {
			s.shop.expect(fmt.Sprintf("PUT kv/shop/%d %s", i, value), yes)
		}
		if got := s.shop.send("GET kv/shop/1?raw").Body.String(); got != value {
			s.t.Errorf("the largest value is read as %.100s", got)
		}
		s.shop.expect("GET kv/shop/?recurse", "413 *")
		s.shop.expect("GET kv/shop/?keys", "200 *")
	})
}
