package main

import (
	"strings"
	"testing"
)

func TestAdministratorsCertificateSeesTheNamesOfSpaces(t *testing.T) {
	simulate(t, func(t *testing.T) {
		c := startSharedCluster(t)
		c.must([]string{"init", "add-client", "ops"})
		sees := func(certificate string, want bool) {
			t.Helper()
			_, text := c.page(certificate, "", "/metrics")
			if strings.Contains(text, `grove_space_nodes{space="zebra"}`) != want || strings.Contains(text, `space="hidden-`) == want {
				t.Errorf("the certificate of %s sees the names: %v", certificate, !want)
			}
		}
		sees("admin", true)
		sees("ops", false)
		c.as("admin", "user", "add", "ops", "--password", "ops-secret", "--role", "admin", "--identity", "x509:CN=ops")
		sees("ops", true)
		c.as("ops", "user", "link", "ann", "x509:CN=admin")
		sees("admin", false)
		c.as("ops", "user", "unlink", "ann", "x509:CN=admin")
		sees("admin", true)
		c.as("ops", "user", "revoke", "admin", "admin")
		sees("admin", false)
	})
}
