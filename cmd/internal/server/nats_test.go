package server

import (
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/plugins"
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

func TestOnlyTheMembersOwnProgramInheritsItsSecrets(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	names := []string{"SSL_CERT_FILE", "ANN_PASSWORD", "HTTPS_PROXY", "GROVE_TOKEN", "PLUGIN_MIN_PORT", "GOMEMLIMIT"}
	for _, name := range names {
		t.Setenv(name, "value")
	}
	check := func(who string, spec plugins.Spec, err error, want int) {
		t.Helper()
		got := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !slices.Contains(spec.Inherited, name+"=value") })
		if err != nil || !slices.Equal(got, names[:want]) {
			t.Errorf("%s inherits %q, want %q: %v", who, got, names[:want], err)
		}
	}
	spec, err := natsSpec(new(config.Default()), nil, nil, 0)
	check("the NATS process", spec, err, 3)
	spec, err = pluginSpec(config.Frontend{Command: self, Args: []string{"frontend", "etcd"}})
	check("a second port for etcd's clients", spec, err, 3)
	spec, err = pluginSpec(config.Frontend{Command: "sh", Args: []string{"frontend", "nats"}})
	check("another program with the same arguments", spec, err, 1)
}
