package monitor

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper/internal/stats"
	"github.com/grove-coordination/grove/sdk"
)

// Admin answers the commands of ZooKeeper's AdminServer for the ports of one process. It adds up their counters.
type Admin struct {
	Plain, Secure *Monitor // at least one of them is not nil
}

// monitors returns those that are not nil, the plain one first.
func (a Admin) monitors() []*Monitor {
	return slices.DeleteFunc([]*Monitor{a.Plain, a.Secure}, func(m *Monitor) bool { return m == nil })
}

// adminCommand describes a command of the AdminServer.
type adminCommand struct {
	short  string // the four-letter word that is another name for it
	answer func(*adminReport) map[string]any
	always bool // is answered even while the host does not serve
	lists  bool // lists all sessions
}

var adminCommands = map[string]adminCommand{
	"configuration":     {short: "conf", answer: (*adminReport).configuration},
	"connections":       {short: "cons", answer: (*adminReport).connections},
	"dirs":              {answer: (*adminReport).dirs},
	"dump":              {answer: (*adminReport).dump, lists: true},
	"environment":       {short: "envi", answer: (*adminReport).environment, always: true},
	"is_read_only":      {short: "isro", answer: (*adminReport).isReadOnly, always: true},
	"leader":            {short: "lead", answer: (*adminReport).leader},
	"monitor":           {short: "mntr", answer: (*adminReport).monitor},
	"observers":         {short: "obsr", answer: (*adminReport).observers},
	"ruok":              {answer: func(*adminReport) map[string]any { return map[string]any{} }, always: true},
	"server_stats":      {short: "srvr", answer: (*adminReport).serverStats},
	"stats":             {short: "stat", answer: (*adminReport).stats},
	"system_properties": {short: "sysp", answer: (*adminReport).environment, always: true},
	"voting_view":       {answer: (*adminReport).votingView},
	"watch_summary":     {short: "wchs", answer: (*adminReport).watchSummary, lists: true},
	"watches":           {short: "wchc", answer: (*adminReport).watches, lists: true},
	"watches_by_path":   {short: "wchp", answer: (*adminReport).watchesByPath, lists: true},
	"zabstate":          {answer: (*adminReport).zabState},
}

// Commands returns the names of all commands, sorted.
func Commands() []string { return slices.Sorted(maps.Keys(adminCommands)) }

// errNotServing has ZooKeeper's text.
var errNotServing = errors.New(strings.TrimSpace(notServing))

// Answer returns the values of a command. The command may have its short name, such as mntr for monitor. The error says why
// there is no answer, in ZooKeeper's words where it has some.
func (a Admin) Answer(ctx context.Context, host sdk.Host, name string) (map[string]any, error) {
	command, ok := adminCommands[name]
	for _, other := range adminCommands {
		if !ok && name != "" && other.short == name {
			command, ok = other, true
		}
	}
	if !ok {
		return nil, unknownCommand(name)
	}
	first := cmp.Or(a.Plain, a.Secure)
	r := a.newReport(first)
	ctx, cancel := context.WithTimeout(ctx, first.cfg.Timeout)
	defer cancel()
	r.fetchStatus(ctx, host)
	if !r.status.Serving && !command.always {
		return nil, errNotServing
	}
	if command.lists {
		first.listing.Lock()
		defer first.listing.Unlock()
		var err error
		r.sessions, err = host.Sessions(ctx)
		if err != nil {
			return nil, err
		}
	}
	return command.answer(r), nil
}

func unknownCommand(name string) error { return errors.New("Unknown command: " + name) }

// Numbers returns those values of the command monitor that are numbers, or nil while the host does not serve.
func (a Admin) Numbers(ctx context.Context, host sdk.Host) map[string]float64 {
	values, err := a.Answer(ctx, host, "monitor")
	if err != nil {
		return nil
	}
	numbers := make(map[string]float64, len(values))
	for name, value := range values {
		switch v := value.(type) {
		case int:
			numbers[name] = float64(v)
		case int64:
			numbers[name] = float64(v)
		case decimal:
			numbers[name] = float64(v)
		}
	}
	return numbers
}

// adminReport holds the facts for the answer to a command. Each command has a method that returns its values.
type adminReport struct {
	report
	plain, secure []*stats.Conn
}

// newReport returns a report with the counters of both ports, and the address and settings of first.
func (a Admin) newReport(first *Monitor) *adminReport {
	r := &adminReport{report: report{cfg: &first.cfg, port: first.port, values: map[string]any{}}}
	for _, m := range a.monitors() {
		r.counters = append(r.counters, m.counters)
	}
	if a.Plain != nil {
		r.plain = a.Plain.port.Connections()
	}
	if a.Secure != nil {
		r.secure = a.Secure.port.Connections()
	}
	r.conns = slices.Concat(r.plain, r.secure)
	return r
}

// numberOrText returns text as an int if it is a number, because ZooKeeper reports IDs of servers and ports as numbers.
func numberOrText(text string) any {
	if n, err := strconv.Atoi(text); err == nil {
		return n
	}
	return text
}

func (r *adminReport) monitor() map[string]any {
	r.mntr()
	return r.values
}

func (r *adminReport) configuration() map[string]any {
	about := r.cfg.About
	where, _ := r.port.Listening()
	return map[string]any{
		"client_port": numberOrText(portOf(where)), "data_dir": about.DataDir, "data_log_dir": about.DataDir,
		"max_client_cnxns": r.cfg.MaxPerAddress, "min_session_timeout": about.MinTimeout.Milliseconds(),
		"max_session_timeout": about.MaxTimeout.Milliseconds(), "server_id": numberOrText(r.status.NodeID), "client_port_listen_backlog": -1,
	}
}

func (r *adminReport) dirs() map[string]any {
	bytes := dirSize(r.cfg.About.DataDir)
	return map[string]any{"datadir_size": bytes, "logdir_size": bytes}
}

// environment returns the lines of envi as keys and values.
func (r *adminReport) environment() map[string]any {
	r.envi()
	values := make(map[string]any)
	for line := range strings.Lines(r.String()) {
		if key, value, ok := strings.Cut(strings.TrimSuffix(line, "\n"), "="); ok {
			values[key] = value
		}
	}
	return values
}

func (r *adminReport) isReadOnly() map[string]any {
	return map[string]any{"read_only": !r.status.Serving && r.outage != sdk.OutageRetired}
}

func (r *adminReport) leader() map[string]any {
	values := map[string]any{"is_leader": r.status.Role == sdk.RoleLeader}
	for _, m := range r.status.Members {
		if m.ID == r.status.Leader {
			values["leader_id"], values["leader_ip"] = numberOrText(m.ID), hostOf(m.Addr)
		}
	}
	return values
}

// hostOf returns an address without its port.
func hostOf(text string) string { return strings.TrimSuffix(text, ":"+portOf(text)) }

func (r *adminReport) observers() map[string]any {
	list := []any{}
	for _, m := range r.status.Members {
		if m.Observer && slices.Contains(r.status.Learners, m.ID) {
			list = append(list, map[string]any{"sid": numberOrText(m.ID), "remote_socket_address": m.Addr})
		}
	}
	return map[string]any{"synced_observers": len(list), "observers": list}
}

func (r *adminReport) serverStats() map[string]any {
	total, outstanding := r.totals()
	r.errorCounts()
	bytes := dirSize(r.cfg.About.DataDir)
	return map[string]any{
		"version": r.versionAndBuild(), "read_only": !r.status.Serving, "node_count": r.status.Nodes,
		"server_stats": map[string]any{
			"packets_sent": total.Sent, "packets_received": total.Received, "server_state": r.mode(),
			"uptime": r.uptime().Milliseconds(), "outstanding_requests": outstanding,
			"min_latency": total.Min.Milliseconds(), "avg_latency": total.MeanMillis(), "max_latency": total.MaxMillis(),
			"data_dir_size": bytes, "log_dir_size": bytes, "last_processed_zxid": r.status.Zxid,
			"num_alive_client_connections": len(r.conns), "auth_failed_count": r.values["auth_failed_count"], "provider_null": false,
		},
	}
}

func (r *adminReport) stats() map[string]any {
	values := r.serverStats()
	maps.Copy(values, r.connections())
	return values
}

func (r *adminReport) votingView() map[string]any {
	config := make(map[string]any)
	for _, m := range r.status.Members {
		if !m.Observer {
			config[m.ID] = map[string]any{
				"server_addresses": []string{m.Addr}, "election_addresses": []string{m.Addr}, "client_address": m.Clients,
				"learner_type": "participant",
			}
		}
	}
	return map[string]any{"current_config": config}
}

// zabState returns raft's term as the epoch. It returns no counter, because Grove's zxids do not contain one.
func (r *adminReport) zabState() map[string]any {
	where, _ := r.port.Listening()
	return map[string]any{
		"myid": numberOrText(r.status.NodeID), "is_leader": r.status.Role == sdk.RoleLeader, "client_address": where,
		"voting": r.status.Role != sdk.RoleObserver, "last_zxid": "0x" + strconv.FormatInt(r.status.Zxid, 16),
		"zab_epoch": r.status.Term, "zabstate": "broadcast",
	}
}
