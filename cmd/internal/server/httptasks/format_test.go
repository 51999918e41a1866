package httptasks

import (
	"testing"

	"github.com/grove-coordination/grove/adapters/http"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/simtest"
)

func TestRuleKeepsItsFormatUnlessARequestNamesOne(t *testing.T) {
	simtest.Run(t, func(t *testing.T) {
		c, ctx := start(t), t.Context()
		c.load(`[{path: /c/good, data: "\x08\x50"}, {path: /c/bad, data: "port: 80"}]`)
		rule := &http.Rule{
			Name: "r", Paths: []string{"/c/*"}, CEL: "new.port == 80", Format: new("protobuf"), MessageType: "M",
			Descriptors: []byte("\n\x14\n\x01m\x22\x0f\n\x01M\x12\n\n\x04port\x18\x01\x28\x05"), // optional int32 port = 1
		}
		trial, err := Rules{}.Try(ctx, c, rule)
		if err != nil || trial.Refused != 1 || trial.Findings[0].Path != "/c/bad" {
			t.Fatalf("%+v, %v", trial, err)
		}
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		must(Rules{}.Install(ctx, c, rule))
		must(Rules{}.SetMode(ctx, c, "r", "enforce"))
		for _, step := range []struct {
			format *string
			data   string
		}{{nil, "\x08\x50"}, {new("toml"), "port = 80"}, {new(""), "port: 80"}} {
			must(Rules{}.Rewrite(ctx, c, &http.Rule{Name: "r", Paths: rule.Paths, CEL: "new.port > 1", Format: step.format, AllowWeak: true}))
			_, err := c.Do(ctx, sdk.Op{Kind: sdk.OpSetData, Path: "/c/good", Data: []byte(step.data), Version: sdk.AnyVersion})
			must(err)
		}
	})
}
