package credentials

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/grove-coordination/grove/cmd/internal/config"
)

func TestListedNamesCountOnlyWithTheSameAuthorities(t *testing.T) {
	read := func(authorities string, names ...string) *Set {
		cfg := config.Config{Etcd: config.Etcd{Listen: ":2379", Root: "/etcd", TLS: "want", ClientCA: authorities, Clients: names}}
		cfg.TLS.ClientCA, cfg.TLS.Admin = "ca.pem", "off"
		set, err := Read(&cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return set
	}
	first := read("", "kube")
	if NewStore(first).ListedFor("want")("kube", false) != "/etcd" || first.Unlisted(read("ca.pem", "kube", "more")) != nil {
		t.Error("the listed name lacks its keys")
	}
	if NewStore(first).ListedFor("want")("kube", true) != "" || NewStore(first).ListedFor("need")("kube", true) != "/etcd" {
		t.Error("a login must replace the certificate under want, and only there")
	}
	for what, next := range map[string]*Set{"another name": read("", "eve"), "no list": read(""), "other authorities": read("etcd.pem", "kube")} {
		if NewStore(next).ListedFor("want")("kube", false) != "" || !slices.Equal(first.Unlisted(next), []string{"kube"}) {
			t.Errorf("with %s, the name keeps its keys", what)
		}
	}
}
