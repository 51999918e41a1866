package server

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/config"
)

// Every setting of the publisher is a key of the server, and gets its value.
func TestPublisherSettingsAreKeys(t *testing.T) {
	cfg := config.Default()
	spec, err := natsSpec(&cfg, nil, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var given map[string]any
	if err := json.Unmarshal(spec.Settings, &given); err != nil {
		t.Fatal(err)
	}
	if err := nats.New().Configure(spec.Settings); err != nil {
		t.Errorf("the publisher refuses the defaults: %v", err)
	}
	elsewhere := []string{"min_free", "memory", "relay", "listings", "form", "founders", "store_key", "old_store_keys", "require_login"} // from other keys
	for field := range reflect.TypeFor[nats.Settings]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if _, ok := given[name]; !ok {
			t.Errorf("the publisher does not get %s", name)
		}
		if !slices.Contains(elsewhere, name) && config.Flags().Lookup("nats."+strings.TrimSuffix(name, "_ms")) == nil {
			t.Errorf("there is no key nats.%s", name)
		}
	}
}

// NATS rests only if the change log keeps all that the stream would.
func TestPublisherRestsOnlyWithALongChangeLog(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*config.Config)
		want   bool
	}{
		"the defaults":    {func(*config.Config) {}, true},
		"a larger stream": {func(c *config.Config) { c.NATS.MaxBytes = 8 << 30 }, true},
		"a short log":     {func(c *config.Config) { c.Feed.MaxBytes = 1 << 20 }, false},
		"a young log":     {func(c *config.Config) { c.Feed.DiskAge = time.Hour }, false},
		"turned off":      {func(c *config.Config) { c.NATS.Rest = false }, false},
	} {
		cfg := config.Default()
		if c.change(&cfg); mayRest(&cfg) != c.want {
			t.Errorf("%s: it rests: %v", name, !c.want)
		}
	}
}

func TestPublisherGetsItsSettings(t *testing.T) {
	cfg, err := config.Load(parsed(t, "--nats.max_bytes=2GiB", "--nats.replicas=3", "--nats.cluster=paris", "--nats.snapshot=false",
		"--nats.elect=false", "--nats.store_dir=/srv/nats", "--nats.url=nats://nats1:4222", "--data.min_free=1GiB"))
	if err != nil {
		t.Fatal(err)
	}
	spec, err := natsSpec(&cfg, nil, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var got nats.Settings
	if err := json.Unmarshal(spec.Settings, &got); err != nil {
		t.Fatal(err)
	}
	if got.MaxBytes != 2<<30 || got.Replicas != 3 || got.Cluster != "paris" || got.Snapshot || got.Elect || got.StoreDir != "/srv/nats" || got.MinFree != 1<<30 {
		t.Errorf("%+v", got)
	}
}

// parsed returns the sources of a server that is started with these flags.
func parsed(t *testing.T, args ...string) config.Sources {
	t.Helper()
	flags := config.Flags()
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	return config.Sources{Flags: flags}
}

func TestPublisherGetsItsShareOfTheMemory(t *testing.T) {
	cfg := config.Default()
	for memory, want := range map[int64]string{0: "frontend nats", 1 << 20: "frontend nats --memory 1048576"} {
		specs, err := pluginSpecs(&cfg, nil, nil, memory, memoryBudget{})
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(specs[0].Args, " "); got != want {
			t.Errorf("arguments %q, want %q", got, want)
		}
	}
}
