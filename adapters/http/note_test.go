package http_test

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestMessageOfARequestReachesTheHistoryAndWatches(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{}).as("alice", "secret")
		for _, path := range []string{"/grove", "/grove/history", "/grove/history/on"} {
			a.send("POST", "/v1/node", `{"path":"`+path+`"}`)
		}
		a.ask("POST", "/v1/node", `{"path":"/grove/history/on/%2Fh","data":"{\"keep\":20}"}`, nil)
		lease := a.newLease()
		events := a.watch("pattern=/h/**", "")
		events.want("ready", "")
		var messages []string
		for _, request := range [][3]string{
			{"POST", "/v1/node?", `{"path":"/h","data":"1"}`},
			{"PUT", "/v1/node?", `{"path":"/h","data":"2"}`},
			{"PUT", "/v1/data?path=/h&", "3"},
			{"POST", "/v1/multi?", `{"ops":[{"op":"set","path":"/h","data":"4"}]}`},
			{"POST", "/v1/rollback?", `{"path":"/h","to":0}`},
			{"DELETE", "/v1/node?path=/h&", ""},
			{"POST", "/v1/lock?", `{"path":"/h","lease":"` + lease + `"}`},
		} {
			message := request[0] + request[1] + ` "%s" <b>茶 + \n`
			a.ask(request[0], request[1]+"message="+url.QueryEscape(message), request[2], nil)
			var seen http.Note
			if e := events.next(); json.Unmarshal([]byte(e.data), &seen) != nil || seen.Message != message {
				t.Errorf("the watch gets %s, want the message %q", e.data, message)
			}
			messages = append(messages, message)
		}
		var h struct{ Changes []http.Note }
		a.ask("GET", "/v1/history?path=/h", "", &h)
		for i, message := range messages {
			if i >= len(h.Changes) || h.Changes[i].Message != message {
				t.Fatalf("the history has %+v, want the messages %q", h.Changes, messages)
			}
		}

		for message, want := range map[string]string{strings.Repeat("x", sdk.MaxMessage+1): "the limit is 512", "a%0Ab": "one line", "%FF": "UTF-8"} {
			if got := a.fails("PUT", "/v1/data?path=/h&message="+message, "x", 400, "BadArguments"); !strings.Contains(got, want) {
				t.Errorf("%.20s: %s", message, got)
			}
		}
		a.fails("GET", "/v1/node?path=/h&message=why", "", 400, "BadArguments")
	})
}
