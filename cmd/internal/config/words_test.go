package config

import (
	"reflect"
	"strings"
	"testing"
)

// Each setting with a fixed set of words takes them in any case, and the server gets them as the manual spells them.
func TestWordsInAnyCase(t *testing.T) {
	for key, words := range map[string]string{
		"log.level": "warn", "log.format": "json", "tls.client_auth": "need", "tls.admin": "login", "etcd.tls": "want",
		"etcd.private": "auto", "nats.replicated": "false", "nats.backpressure": "true", "nats.body": "cloudevents", "nats.data": "all",
		"nats.kinds": "created,acl", "zookeeper.require": "sasl,x509", "zookeeper.four_letter_words": "ruok,mntr", "auth.digest": "sha-256",
		"listen.http": "off", "memory.limit": "off", "feed.disk_bytes": "off", "auth.super": "sasl:1", "auth.monitors": "x509:1",
	} {
		var lower, upper Config
		for _, s := range settings {
			if s.key != key {
				continue
			}
			if err := s.set(&lower, words); err != nil {
				t.Errorf("%s: %v", key, err)
			}
			if err := s.set(&upper, strings.ToUpper(words)); err != nil {
				t.Errorf("%s: %v", key, err)
			}
			words = ""
		}
		if words != "" || !reflect.DeepEqual(lower, upper) {
			t.Errorf("%s is no key, or the case of its words matters", key)
		}
	}
}
