package config

import (
	"strings"
	"testing"
)

func TestKubernetesSettings(t *testing.T) {
	const keys = "kubernetes: {service: servers, api: 'https://api.example', account: /account}\n"
	const pod = "node: {id: grove-0}\n"
	got, err := Load(Sources{File: written(t, pod+keys)})
	if want := (Kubernetes{"servers", "https://api.example", "/account"}); err != nil || got.Kubernetes != want {
		t.Errorf("%+v, %v", got.Kubernetes, err)
	}
	for text, want := range map[string]string{
		pod + "kubernetes: {service: servers}":                   "or none",
		pod + "kubernetes: {service: s, api: api, account: /a}":  "is not a URL",
		pod + keys + "cluster: {join: ['grove-1.servers:2888']}": "remove cluster.members and cluster.join",
		pod + keys + "listen: {peer: ':0'}":                      "the same port",
		keys:                                                     "the name of the pod",
		keys + "node: {id: grove-01}":                            "the name of the pod",
	} {
		if _, err := Load(Sources{File: written(t, text)}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
