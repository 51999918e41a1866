// Package server builds a server from its configuration and runs it.
package server
