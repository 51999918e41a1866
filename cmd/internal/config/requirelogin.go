package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/sdk"
)

// applyRequireLogin replaces the defaults that auth.require_login changes. origin has the source of each key's value.
func (c *Config) applyRequireLogin(origin map[string]string) {
	if !c.RequireLogin {
		return
	}
	if len(c.ZooKeeper.Require) == 0 {
		c.ZooKeeper.Require = []string{sdk.SchemeSASL, "x509"}
	}
	if c.NATS.Embedded() && origin["nats.data"] == defaultOrigin { // with "public", the messages would have no data
		c.NATS.Data = "open"
	}
}

// loginConflict works like conflict for the settings that would serve a client in spite of auth.require_login.
func (c *Config) loginConflict() (key string, err error) {
	if !c.RequireLogin {
		return "", nil
	}
	if slices.Contains(c.ZooKeeper.Require, sdk.SchemeDigest) {
		return "zookeeper.require", errors.New("digest contradicts auth.require_login, because any client can invent a digest name")
	}
	if words := c.ZooKeeper.SensitiveWords(); len(words) > 0 {
		return "zookeeper.four_letter_words", fmt.Errorf("contradicts auth.require_login, because any client could send %s",
			strings.Join(words, ", "))
	}
	for _, f := range c.Frontends {
		if _, err := c.WithRequiredLogin(f); err != nil {
			return "frontends", fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	return "", nil
}

// AdminRequiresLogin reports whether the admin port asks for a login. auth.require_login covers that port only with TLS,
// because the command line answers a request for a login only over TLS.
func (c *Config) AdminRequiresLogin() bool {
	return c.TLS.Admin == "login" || c.TLS.Admin == "on" && c.RequireLogin
}

// SensitiveWords returns the enabled four-letter words that show paths or clients, or reset counters. A word needs no login.
func (z *ZooKeeper) SensitiveWords() []string {
	port := zookeeper.Config{Words: z.Words, Require: z.Require}
	words := []string{"cons", "crst", "dump", "srst", "stat", "wchc", "wchp"}
	return slices.DeleteFunc(words, func(word string) bool { return !port.Answers(word) })
}

// WithRequiredLogin applies auth.require_login to a frontend. Grove's frontends for NATS and etcd check logins themselves,
// and get a setting. The server checks the clients of all other frontends, which therefore must not be exempt.
func (c *Config) WithRequiredLogin(f Frontend) (Frontend, error) {
	var key string
	switch protocol := f.GroveProtocol(); {
	case !c.RequireLogin:
		return f, nil
	case protocol == "nats":
		key = "require_login"
	case protocol == EtcdName && f.Text("tls_ca") == "":
		key = "logins"
	case protocol == "" && f.MayActAnonymously():
		return f, errors.New("the grant as:world:anyone contradicts auth.require_login: " +
			"let the frontend log in, or act as a user with the grant as:sasl:USER")
	default:
		return f, nil
	}
	if f.Config[key] == false {
		return f, fmt.Errorf("config: %s: false contradicts auth.require_login", key)
	}
	settings := map[string]any{}
	maps.Copy(settings, f.Config)
	settings[key], f.Config = true, settings
	return f, nil
}

// GroveProtocol returns "nats" or "etcd" if the entry runs Grove's frontend for that protocol, and otherwise "".
func (f *Frontend) GroveProtocol() string {
	if len(f.Args) >= 2 && f.Args[0] == "frontend" && (f.Args[1] == "nats" || f.Args[1] == EtcdName) {
		return f.Args[1]
	}
	return ""
}

// MayActAnonymously reports whether a grant of the entry covers the identity world:anyone.
func (f *Frontend) MayActAnonymously() bool {
	return slices.ContainsFunc(f.Grant, func(g string) bool { return g == "as:world:anyone" || g == "as:world" || g == "as:world:" })
}

// Text returns a setting of the frontend's program, or "" if the setting is no text.
func (f *Frontend) Text(key string) string {
	text, _ := f.Config[key].(string)
	return text
}
