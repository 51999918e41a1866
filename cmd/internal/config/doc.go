// Package config has the keys of a server with their defaults, and reads and checks their values.
package config
