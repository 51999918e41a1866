package http_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

type searchPage struct {
	Matches          []struct{ Path, Excerpt string }
	Visited, Private int
	Next             string
}

// find follows the pages of a search to its end.
func (a *api) find(query string) (paths []string, visited, private int) {
	a.t.Helper()
	for page := (searchPage{}); ; {
		after := page.Next
		page = searchPage{}
		a.ask("GET", "/v1/search?"+query+"&after="+url.QueryEscape(after), "", &page)
		for _, match := range page.Matches {
			paths = append(paths, match.Path)
		}
		if visited, private = visited+page.Visited, private+page.Private; page.Next == "" {
			return paths, visited, private
		}
	}
}

const ownACL = `"acl":[{"perms":"cdrwa","scheme":"auth","id":""}]`

func TestSearch(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		all := []string{"/s", "/s/a", "/s/a/DB", "/s/a/DB/x", "/s/a-b", "/s/mine", "/s/z"}
		for _, path := range all {
			if path != "/s/mine" {
				a.ask("POST", "/v1/node", fmt.Sprintf(`{"path":%q,"data":"Über %s"}`, path, path), nil)
			}
		}
		ann := a.as("ann", "x")
		ann.ask("POST", "/v1/node", `{"path":"/s/mine","data":"secret",`+ownACL+`}`, nil)
		ann.ask("POST", "/v1/node", `{"path":"/s/mine/db","data":"secret"}`, nil)
		for limit := 1; limit <= len(all)+1; limit++ { // every node is the end of a page once
			if got, visited, private := a.find(fmt.Sprint("path=/s&limit=", limit)); !slices.Equal(got, all) || visited != len(all) || private != 1 {
				t.Errorf("limit %d: %v, %d visited, %d private", limit, got, visited, private)
			}
		}
		for query, want := range map[string]string{
			"path=/&name=db&limit=1": "/s/a/DB /s/a/DB/x", "path=/s&data=%C3%BCBER+/s/a-": "/s/a-b", "path=/s&name=x&data=db": "/s/a/DB/x",
			"path=/s&data=secret": "", "path=/s/z": "/s/z",
		} {
			if got, _, _ := a.find(query); strings.Join(got, " ") != want {
				t.Errorf("%s: %v, want %s", query, got, want)
			}
		}
		if got, _, _ := ann.find("path=/&data=secret"); len(got) != 2 {
			t.Errorf("the owner finds %v", got)
		}
		var page searchPage
		if a.ask("GET", "/v1/search?path=/s&name=db&after=/s/a/Aa", "", &page); len(page.Matches) != 2 {
			t.Errorf("after a node that is gone: %+v", page)
		}
		a.fails("GET", "/v1/search?path=/s/a&after=/s/a-b", "", 400, "BadArguments")
		a.fails("GET", "/v1/search?path=/s/mine", "", 403, "NoAuth")
		a.fails("GET", "/v1/search?path=/none", "", 404, "NoNode")

		var listed struct{ Stats []*struct{ NumChildren int } }
		if a.ask("GET", "/v1/children?path=/s&stat=true", "", &listed); len(listed.Stats) != 4 || listed.Stats[0].NumChildren != 1 || listed.Stats[2] != nil {
			t.Errorf("with a private child: %+v", listed)
		}
	})
}

func TestSearchIsBounded(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		ops := []string{`{"op":"create","path":"/m"}`}
		for i := range 5500 {
			ops = append(ops, fmt.Sprintf(`{"op":"create","path":"/m/%04d"}`, i))
		}
		a.ask("POST", "/v1/multi", `{"ops":[`+strings.Join(ops, ",")+`]}`, nil)
		var page searchPage
		if a.ask("GET", "/v1/search?path=/m&name=5499", "", &page); page.Visited != 5000 || page.Next != "/m/4998" || len(page.Matches) != 0 {
			t.Errorf("%+v", page)
		}
		if got, visited, _ := a.find("path=/m&name=5499"); len(got) != 1 || visited != 5501 {
			t.Errorf("%v in %d nodes", got, visited)
		}
	})
}
