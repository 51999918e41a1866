// Package httplocks tests the locks of the HTTP API on the simulated clusters of core/coretest. It has only tests. They are
// here because an adapter may not import the core.
package httplocks
