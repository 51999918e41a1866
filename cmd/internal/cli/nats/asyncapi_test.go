package nats

import (
	"bytes"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/config"
)

// The description follows the server's settings.
func TestAsyncAPI(t *testing.T) {
	describe := func(json bool, environ ...string) (string, error) {
		var out bytes.Buffer
		env := cli.NewEnv(nil, &out, &out)
		env.Out.JSON = json
		err := printAsyncAPI(env.Out, config.Sources{Environ: environ})
		return out.String(), err
	}
	got, err := describe(false)
	if err != nil || !strings.HasPrefix(got, "asyncapi: 3.") || !strings.Contains(got, `"grove.created.{path}"`) || strings.Contains(got, "grove-service.set") {
		t.Errorf("with the defaults: %v\n%s", err, got)
	}
	got, err = describe(true, "GROVE_NATS__SUBJECT=paris", "GROVE_NATS__BODY=cloudevents", "GROVE_NATS__REQUESTS=true")
	for _, want := range []string{`"address":"paris.gap"`, `"CloudEvent":{`, `"grove-service.set"`} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("%s is missing: %v\n%s", want, err, got)
		}
	}
	if _, err := describe(false, "GROVE_NATS__SUBJECT=a.*"); err == nil || !strings.Contains(err.Error(), "wildcards") {
		t.Errorf("a prefix with a wildcard: %v", err)
	}
}
