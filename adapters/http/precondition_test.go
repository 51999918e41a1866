package http_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/simtest"
)

func TestConditionIsObeyedOrRefused(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		a.ask("POST", "/v1/node", `{"path":"/a","data":"old"}`, nil)
		var granted struct{ Lease string }
		a.ask("POST", "/v1/lease", `{"ttl":600000}`, &granted)

		a.fails("DELETE", "/v1/node?path=/a", `{"version":7}`, 412, "BadVersion")
		a.with("Content-Type", "application/x-www-form-urlencoded").fails("DELETE", "/v1/node?path=/a", `{"version":7}`, 412, "BadVersion")
		for query, body := range map[string]string{
			"": `{"mzxid":7}`, "&version=-1": `version=7`, "&version=0": `{"version":7}`, "&recursive=true": `{"version":7}`,
			"&recursive=false": `{"path":"/b"}`,
		} {
			a.fails("DELETE", "/v1/node?path=/a"+query, body, 400, "BadArguments")
		}
		for _, method := range []string{"PUT", "DELETE"} {
			a.fails(method, "/v1/lease?lease="+granted.Lease, `{"version":7}`, 400, "BadArguments")
		}
		for _, header := range []string{"If-Match", "If-None-Match", "If-Unmodified-Since", "Grove-Version"} {
			conditional := a.with(header, `"7"`)
			for _, request := range [][3]string{
				{"PUT", "/v1/data?path=/a", "new"}, {"PUT", "/v1/node", `{"path":"/a"}`}, {"DELETE", "/v1/node?path=/a"},
				{"POST", "/v1/multi", `{"ops":[{"op":"delete","path":"/a"}]}`},
			} {
				if got := conditional.fails(request[0], request[1], request[2], 400, "BadArguments"); !strings.Contains(got, header) {
					t.Errorf("%q does not name %s", got, header)
				}
			}
		}
		if got := a.with("If-None-Match", `"7"`).send("GET", "/v1/data?path=/a", ""); got.text != "old" {
			t.Errorf("the node is now %+v", got)
		}

		a.ask("DELETE", "/v1/lease?lease="+granted.Lease, "{}", nil)
		a.ask("DELETE", "/v1/node?path=/a", `{"path":"/a","version":0}`, nil)
		a.fails("GET", "/v1/node?path=/a", "", 404, "NoNode")
	})
}

// A generated client takes an integer without a format for one of 32 bits, which no zxid fits.
func TestDescriptionGivesZxidsSixtyFourBits(t *testing.T) {
	text, err := os.ReadFile("openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	var description any
	if err := json.Unmarshal(text, &description); err != nil {
		t.Fatal(err)
	}
	var check func(name string, value any)
	check = func(name string, value any) {
		switch value := value.(type) {
		case []any:
			for _, element := range value {
				check(name, element)
			}
		case map[string]any:
			wide := strings.HasSuffix(name, "zxid") || strings.HasSuffix(name, "since") || name == "token"
			if value["type"] == "integer" && (value["format"] == nil || wide && value["format"] != "int64") {
				t.Errorf("%s has the format %v", name, value["format"])
			}
			for key, inner := range value {
				if parameter, ok := value["name"].(string); ok {
					key = parameter
				}
				check(key, inner)
			}
		}
	}
	check("", description)
}
