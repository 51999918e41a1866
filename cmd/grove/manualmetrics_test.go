package main

// documentedMetric is a row of metrics.md.
type documentedMetric struct {
	kind   string
	labels string // separated by spaces
	help   string
}

// frontendMetrics describes the metrics that the built-in frontends report, because an sdk.Metric has no help text.
// The server adds the prefix grove_frontend_ and the label plugin.
var frontendMetrics = map[string]documentedMetric{
	"etcd_bytes":                    {"gauge", "", "Size of etcd's keys."},
	"etcd_client_bytes":             {"gauge", "use", "Memory that the clients of the etcd port hold."},
	"etcd_compacted_revision":       {"gauge", "", "The oldest revision that can be read."},
	"etcd_history_bytes":            {"gauge", "", "Size of the earlier revisions."},
	"etcd_keys":                     {"gauge", "", "Number of etcd's keys."},
	"etcd_limited_total":            {"counter", "result", "Calls that were refused, and clients that were disconnected, at a limit."},
	"etcd_requests_total":           {"counter", "code method", "Calls at the etcd port."},
	"etcd_revision":                 {"gauge", "", "The newest revision."},
	"etcd_watchers":                 {"gauge", "", "Watchers at the etcd port."},
	"login_failures_total":          {"counter", "frontend mechanism", "Failed logins. `grove_login_failures_total` includes them."},
	"nats_account_streams":          {"gauge", "", "Account streams."},
	"nats_account_streams_unwell":   {"gauge", "", "Account streams that have a fault."},
	"nats_consumers":                {"gauge", "account", "Consumers of the account."},
	"nats_consumers_limit_ratio":    {"gauge", "account", "Consumers of the account's fullest stream, as a fraction of their limit."},
	"nats_consumers_max_pending":    {"gauge", "account", "Undelivered and unacknowledged messages of the consumer that is furthest behind."},
	"nats_consumers_unwanted_ratio": {"gauge", "account", "Estimated fraction of an account stream's messages whose paths no consumer asks for."},
	"nats_consumers_unwell":         {"gauge", "account state", "Consumers in the state `lagging`, `near_limit` or `abandoned`, and in addition those in the state `missed_changes`."},
	"nats_damaged_files_total":      {"counter", "", "Damaged files that were found in the store of the embedded NATS server."},
	"nats_split_queue_groups":       {"gauge", "account client group", "Queue groups that can get duplicates. The labels name a client of the first group."},
	"nats_resting":                  {"gauge", "", "1 while the shared stream stores nothing, because no client has used it."},
}
