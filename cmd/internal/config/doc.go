// Package config defines the keys of a server and their defaults, and reads and checks their values.
//
// [Load] merges four sources into a [Config]: the defaults, a YAML file, environment variables and flags. It refuses unknown
// keys, invalid values and values that contradict each other, with one line that names the key and its source.
//
// "grove serve" passes the result to package server. Other commands use this package to check a configuration, as
// "grove doctor" and "grove config import" do, or to learn a default. The package starts nothing and writes nothing. No
// package outside cmd imports it: package server translates a Config into the settings of the core and of each adapter.
//
// To add a key, add a field in config.go and a row in settings.go. The row gives the key its flag and its environment
// variable. Tests then demand that koanf.yaml and the manual's configuration page have the key too. Package parse has the
// parsers for common kinds of values. A new key needs a restart, unless reload.go lists it.
package config
