package zookeeper_test

import (
	"context"
	"encoding/json"
	"testing"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/simtest"
)

// surveyedHost knows how its members are, and does not serve.
type surveyedHost struct{ *fakeHost }

func (surveyedHost) MemberStates(context.Context) []sdk.MemberState {
	return []sdk.MemberState{
		{Member: sdk.Member{ID: "n1", Addr: "10.0.0.1:2888", Clients: "10.0.0.1:2181"}, LastIndex: 7},
		{Member: sdk.Member{ID: "n2", Addr: "10.0.0.2:2888", Observer: true}, Problem: "connection refused"},
	}
}

// TestMemb: the members are told without a quorum too, whatever the list of words says. Addresses need the word conf.
func TestMemb(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		for _, test := range []struct {
			words       []string
			admin, peer string
		}{
			{nil, "127.0.0.1:9180", "10.0.0.1:2888"},
			{[]string{"conf"}, "127.0.0.1:9180", "10.0.0.1:2888"},
			{[]string{}, "", ""},
		} {
			address, _ := serve(t, surveyedHost{newFakeHost()}, zookeeper.Config{Words: test.words, About: zookeeper.About{Admin: "127.0.0.1:9180"}})
			var got zookeeper.ClusterReport
			text := ask(t, address, "memb")
			if err := json.Unmarshal([]byte(text), &got); err != nil {
				t.Fatal(err)
			}
			if again, _ := json.Marshal(got); string(again)+"\n" != text {
				t.Errorf("ClusterReport makes %s of %s", again, text)
			}
			if len(got.Members) != 2 || got.Admin != test.admin || got.Members[0].Peer != test.peer || got.Members[0].LastIndex != 7 ||
				!got.Members[1].Observer || got.Members[1].Problem != "connection refused" {
				t.Errorf("with the words %q: %+v", test.words, got)
			}
		}
	})
}
