package main

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
)

// adminAddress is the admin port of the server that --server names. The server says where it is, unless --admin does.
func (c *console) adminAddress(ctx context.Context) (string, error) {
	switch {
	case c.unsettled != nil:
		return "", c.unsettled
	case c.adminGiven || c.admin != defaultAdmin:
		return c.admin, nil
	case c.adminFound != "":
		return c.adminFound, nil
	}
	quick, cancel := context.WithTimeout(ctx, explainTimeout/2)
	defer cancel()
	report, server, err := c.clusterReport(quick)
	if err != nil || report.Admin == "" {
		return c.usualAdmin(ctx, err)
	}
	address := from(report.Admin, server)
	var s standing
	if err := fetchAdmin(ctx, address, "/status", &s); err != nil || s.Instance != report.Instance {
		return "", fmt.Errorf("the server at %s has its admin port at %s, which cannot be reached from here: name another way to it with --admin HOST:PORT",
			server, report.Admin)
	}
	c.adminFound = address
	return address, nil
}

// usualAdmin is the default admin port, if it belongs to the server at --server. That server did not say where its admin
// port is: it does not answer, or is of the first release.
func (c *console) usualAdmin(ctx context.Context, why error) (string, error) {
	var s standing
	if c.servers == defaultServers || fetchAdmin(ctx, defaultAdmin, "/status", &s) == nil && c.talksTo(&s) {
		return defaultAdmin, nil
	}
	if why == nil || errors.Is(why, errNoReport) {
		why = fmt.Errorf("the server at %s does not say where its admin port is", c.servers)
	}
	return "", fmt.Errorf("%w: name the admin port with --admin HOST:PORT", why)
}

// from is the address at which a listener of a server is reached from here. A listener on all interfaces is reached at the
// host of the server.
func from(listener, server string) string {
	if !parse.IsWildcard(listener) {
		return listener
	}
	host, _, _ := net.SplitHostPort(server)
	_, port, _ := net.SplitHostPort(listener)
	return net.JoinHostPort(host, port)
}

// problem is why a server does not serve clients, with the name of its node; "" if it does, or without a report.
func problem(report *zookeeper.ClusterReport) string {
	if report == nil || report.Problem == "" {
		return ""
	}
	return report.Node + " says: " + report.Problem
}
