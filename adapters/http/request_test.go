package http_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

// TestBadBodies: each fault gets one clear error, and nothing is written.
func TestBadBodies(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		for body, want := range map[string]string{
			`{`:                               "not a whole JSON object",
			`{"path":"/a"`:                    "not a whole JSON object",
			`{"path":"/a"} x`:                 "not JSON",
			`{"path":"/a"}{"path":"/b"}`:      "not JSON",
			`{'path':'/a'}`:                   "not JSON",
			`"/a"`:                            "the body must be an object",
			`[]`:                              "the body must be an object",
			`null`:                            "the body must be an object",
			`{"path":"/a","dta":"x"}`:         `"dta" is not known`,
			`{"path":"/a","Data":"x"}`:        `"Data" is not known`,
			`{"path":"/a","path":"/b"}`:       `"path" appears twice`,
			`{"path":7}`:                      "path must be a text",
			`{"path":["/a"]}`:                 "path must be a text",
			`{"path":"/a","data":{"a":1}}`:    "data must be a text",
			`{"path":"/a","data_base64":"*"}`: "data_base64",
			`{"path":"/a","data_base64":[1]}`: "data_base64 must be a text",
			`{"path":"/a","data":"x","data_base64":"eA=="}`:                         "cannot be used together",
			`{"path":"/a","ttl":1.5,"mode":"ttl"}`:                                  "ttl: 1.5 is not a whole number",
			`{"path":"/a","version":"1"}`:                                           "version must be a number",
			`{"path":"/a","version":3000000000}`:                                    "version: 3000000000 is not a whole number",
			`{"path":"/a","acl":{}}`:                                                "acl must be a list",
			`{"path":"/a","acl":[{"perms":"r","scheme":"world","id":"x","id":""}]}`: `"acl[0].id" appears twice`,
			`{"path":"/a","acl":[7]}`:                                               "acl[0] must be an object",
			`{"path":"/a","data":"\ud800"}`:                                         "not valid Unicode",
			`{"path":"/a","data":"\udc00\ud800"}`:                                   "not valid Unicode",
			"{\"path\":\"/a\",\"data\":\"\xff\"}":                                   "not valid Unicode",
			`{}`:                                                                    "invalid path",
			`{"path":""}`:                                                           "invalid path",
			`{"path":"a"}`:                                                          "must start with /",
			`{"path":"/a/"}`:                                                        "must not end with /",
			`{"path":"/a//b"}`:                                                      "invalid path",
			`{"path":"/a/../b"}`:                                                    "invalid path",
			`{"path":"/a/./b"}`:                                                     "invalid path",
			`{"path":"/a\u0000b"}`:                                                  "invalid path",
			strings.Repeat(`[`, 1e5):                                                "the body must be an object",
			`{"path":` + strings.Repeat(`{"a":`, 1e5):                               "path must be a text",
		} {
			if message := a.fails("POST", "/v1/node", body, 400, "BadArguments"); !strings.Contains(message, want) {
				t.Errorf("%.100s: %q, without %q", body, message, want)
			}
		}
		a.fails("GET", "/v1/node?path=/a", "", 404, "NoNode")
		a.ask("POST", "/v1/node", `{"path":"/pair","data":"\ud83d\ude00 \\ud800"}`, nil)
		a.fails("POST", "/v1/node", `{"path":"/a","data":"`+strings.Repeat("x", 4<<20)+`"}`, 413, "TooLarge")
		for _, kind := range []string{"text/plain", "application/x-www-form-urlencoded", "multipart/form-data; boundary=x", "", "x"} {
			a.with("Content-Type", kind).fails("POST", "/v1/node", `{"path":"/a"}`, 415, "UnsupportedMediaType")
		}
		a.with("Content-Type", "application/json; charset=utf-8").ask("POST", "/v1/node", `{"path":"/a"}`, nil)
	})
}

func TestBadAddresses(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		for address, want := range map[string]string{
			"/v1/node":                       "path is missing",
			"/v1/node?path=":                 "invalid path",
			"/v1/node?path=a":                "must start with /",
			"/v1/node?path=/a/../b":          "invalid path",
			"/v1/node?path=%2Fa%2F%2E%2E":    "invalid path",
			"/v1/node?path=/a%00":            "invalid path",
			"/v1/node?path=/a%ff":            "invalid path",
			"/v1/node?path=/a%zz":            "cannot be read",
			"/v1/node?path=/a;b=c":           "cannot be read",
			"/v1/node?path=/a&path=/b":       "2 times",
			"/v1/node?path=/&versoin=1":      `"versoin" is not known`,
			"/v1/node?path=/&sync=yes":       "neither true nor false",
			"/v1/node?path=/&encoding=text":  "not base64",
			"/v1/children?path=/&limit=0":    "from 1 to 10000",
			"/v1/children?path=/&limit=1e9":  "from 1 to 10000",
			"/v1/children?path=/&stat=1":     "neither true nor false",
			"/v1/version?path=/":             "version is missing",
			"/v1/diff?path=/&from=1":         "to is missing",
			"/v1/sessions?after=7":           "not the id of a session",
			"/v1/sessions?after=0xzz":        "not the id of a session",
			"/v1/version?path=/&version=-1":  "version is missing",
			"/v1/version?path=/&version=9e9": "not a number",
		} {
			if message := a.fails("GET", address, "", 400, "BadArguments"); !strings.Contains(message, want) {
				t.Errorf("%s: %q, without %q", address, message, want)
			}
		}
		for _, address := range []string{"/v1", "/v1/", "/v1/nodes", "/v1//node?path=/", "/v1/x/../node?path=/", "/v2/node?path=/", "/V1/node?path=/"} {
			a.fails("GET", address, "", 404, "NotFound")
		}
		if got := a.send("POST", "/v1/children?path=/", "{}"); got.status != 405 || got.header.Get("Allow") != "GET" {
			t.Errorf("%d %q", got.status, got.header)
		}
	})
}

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
// The description keeps the type integer, so that generated clients keep their types.
func TestBodiesAcceptAPrintedZxid(t *testing.T) {
	var parsed http.Zxid
	if err := json.Unmarshal([]byte(`"0x1f"`), &parsed); err != nil || parsed != 31 {
		t.Errorf("got %d, %v", parsed, err)
	}
	simtest.Run(t, func(t *testing.T) {
		a := serve(t, open(t, core.Config{}), http.Config{})
		a.write("POST", "/v1/node", `{"path":"/a"}`)
		a.fails("POST", "/v1/multi", `{"ops":[{"op":"check","path":"/a","mzxid":"0x7fffffffffffffff"}]}`, 412, "BadVersion")
		if message := a.fails("POST", "/v1/revert", `{"path":"/a","zxid":"0x1"}`, 400, "BadArguments"); !strings.Contains(message, "is missing") {
			t.Errorf("a zxid before the first transaction: %s", message)
		}
	})
}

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
