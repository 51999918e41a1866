package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/doctor/survey"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
)

// A server serves clients before its frontends do, and that is no problem. These times limit the wait for a frontend that is
// starting.
const (
	frontendGrace = 3 * time.Second
	startGrace    = 15 * time.Second // just after the start of a member, when NATS may have to elect its leaders
)

// checkCluster checks all members, and returns what it has collected. It fails if no server sends a cluster report.
func checkCluster(ctx context.Context, env *cli.Env, found *doctor.Findings) (view survey.Result, probes []doctor.Probe, err error) {
	if err := checkOwnCertificate(env.Conn, found); err != nil {
		return view, nil, err
	}
	if err := awaitCluster(ctx, env); err != nil {
		return view, nil, cli.AdviseTLS(err)
	}
	probing, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	if view, err = env.Conn.Examine(probing); err != nil {
		return view, nil, cli.AdviseTLS(err)
	}
	p := newProber(env, view)
	probes = p.awaitFrontends(probing)
	p.nameRules(probing, probes)
	doctor.CheckCluster(found, view, probes)
	if slices.ContainsFunc(probes, func(p doctor.Probe) bool { return p.ID == view.Report.Node && len(p.Certificates) > 0 }) {
		return view, probes, nil
	}
	return view, probes, checkServedCertificates(ctx, env.Conn, found, view.Server)
}

// awaitCluster obeys --retry: it waits for a report, and for a server that has just started to serve. It does not delay the
// checks of a cluster that has run for long and is in trouble. It says what it waits for, because a profile may set --retry.
func awaitCluster(ctx context.Context, env *cli.Env) error {
	if !env.Conn.Retries() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, env.Conn.Timeout)
	defer cancel()
	told := false
	tell := func(reason string) {
		if !told && ctx.Err() == nil {
			told = true
			fmt.Fprintf(env.Out.Stderr, "note: waiting up to %v for the cluster to start (--retry=false does not wait): %s\n", env.Conn.Timeout, reason)
		}
	}
	err := env.Conn.AwaitStart(ctx, cli.IsStarting, func() error {
		report, server, err := env.Conn.ClusterReport(ctx)
		if err == nil && report.Problem != "" && isStarting(prober{env: env, report: report, server: server}.all(ctx)) {
			tell(cli.NotServingReason(report))
			return cli.ErrStarting
		}
		if cli.IsStarting(err) {
			tell(err.Error())
		}
		return err
	})
	if errors.Is(err, cli.ErrStarting) { // the checks tell why
		return nil
	}
	return err
}

// isStarting reports whether a member has just started, or has not got far enough to check the login.
func isStarting(probes []doctor.Probe) bool {
	return doctor.JustStarted(probes) || slices.ContainsFunc(probes, func(p doctor.Probe) bool { return p.Help == uncheckedLoginHelp })
}

// checkOwnCertificate checks the certificate of --tls-cert, if there is one.
func checkOwnCertificate(conn *cli.Connection, found *doctor.Findings) error {
	config, err := conn.TLSConfig()
	if err != nil || config == nil || len(config.Certificates) == 0 {
		return err
	}
	return doctor.CheckOwn(found, &config.Certificates[0])
}

// checkServedCertificates checks the certificates that a server presents to its clients. It does nothing without TLS flags.
func checkServedCertificates(ctx context.Context, conn *cli.Connection, found *doctor.Findings, server string) error {
	config, err := conn.ClientConfig()
	if err != nil || config.TLS == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, conn.Timeout) // its own, or the client port gets the blame for a slow admin port
	defer cancel()
	raw, err := network.Dial(ctx, server, config.TLS)
	if err != nil {
		return err
	}
	defer raw.Close()
	doctor.CheckServed(found, server, raw.(*tls.Conn).ConnectionState().PeerCertificates)
	return nil
}

// prober collects the vitals of the members from their admin ports.
type prober struct {
	env    *cli.Env
	report *zookeeper.ClusterReport
	server string // the address that sent the report

	passedOver bool // a server of --server does not serve, and --admin may belong to that server
}

func newProber(env *cli.Env, view survey.Result) prober {
	passedOver := slices.ContainsFunc(view.Answers, func(a survey.Answer) bool {
		return a.Given && a.Report != nil && a.Report.Problem != "" && view.Report.Problem == ""
	})
	return prober{env: env, report: view.Report, server: view.Server, passedOver: passedOver}
}

// awaitFrontends returns the probes when no frontend is starting any more, or when it has waited long enough.
func (p prober) awaitFrontends(ctx context.Context) []doctor.Probe {
	probes, grace := p.all(ctx), frontendGrace
	if doctor.JustStarted(probes) {
		grace = startGrace
	}
	if deadline, ok := ctx.Deadline(); ok {
		grace = min(grace, time.Until(deadline)/2) // other checks follow
	}
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	for slices.ContainsFunc(probes, doctor.Probe.Starting) {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
		}
		next := p.all(ctx)
		if deadline, _ := ctx.Deadline(); ctx.Err() != nil || !time.Now().Before(deadline) {
			break
		}
		probes = next
	}
	return probes
}

// headStart is how long the prober waits for the first admin port alone. Then it also tries those of the other members.
const headStart = time.Second

// all returns a probe of each member that runs. The server of the report asks the others through the peer port, so their
// admin ports may be closed to this machine. all reads those ports only for what is missing, or if the first port is silent.
func (p prober) all(ctx context.Context) []doctor.Probe {
	running := slices.DeleteFunc(slices.Clone(p.report.Members), func(m zookeeper.MemberReport) bool { return m.Problem != "" })
	probes, admin := make([]doctor.Probe, len(running)), p.admin(ctx)
	reached := make(chan error, 1)
	go func() { reached <- p.reach(ctx, admin, p.report) }()
	var relayed []doctor.Probe
	var own doctor.Probe
	read := func(err error) {
		if err != nil {
			own = unchecked(p.report.Node, err)
		} else {
			relayed, own = p.readVitals(ctx, admin, p.report)
		}
	}
	find := func(id string) int {
		return slices.IndexFunc(relayed, func(r doctor.Probe) bool { return r.ID == id && r.Error == "" })
	}
	isSlow := false
	select {
	case err := <-reached:
		read(err)
	case <-time.After(headStart):
		isSlow = true
	}
	var asking sync.WaitGroup
	for i, m := range running {
		if m.ID != p.report.Node && find(m.ID) < 0 {
			asking.Go(func() { probes[i] = p.other(ctx, &m) })
		}
	}
	if isSlow {
		read(<-reached)
	}
	asking.Wait()
	for i, m := range running {
		if at := find(m.ID); m.ID == p.report.Node {
			probes[i] = own
		} else if at >= 0 {
			probes[i] = relayed[at]
		}
	}
	return probes
}

// admin returns the admin port of the server that sent the report, or "" if that port is not known.
func (p prober) admin(ctx context.Context) string {
	if p.env.Admin.Explicit && !p.passedOver {
		return p.env.Admin.Named(ctx)
	}
	return cli.ReachableAddress(p.report.Admin, p.server)
}

// reach returns an error if the admin port of the server that sent a report is off, unknown or silent.
func (p prober) reach(ctx context.Context, admin string, report *zookeeper.ClusterReport) error {
	switch {
	case cli.IsAdminOff(report):
		return cli.ErrAdminOff
	case admin == "":
		return errors.New("it does not say where its admin port is: add conf to zookeeper.four_letter_words, or use --admin")
	}
	return p.env.Admin.Reach(ctx, admin)
}

// uncheckedLoginHelp is the advice for a member that cannot check the login.
const uncheckedLoginHelp = "the member cannot check this login until it serves: repeat the command then, or use a certificate (--tls-cert)"

// unchecked returns the probe of a member whose vitals cannot be read.
func unchecked(id string, cause error) doctor.Probe {
	probe := doctor.Probe{ID: id, Error: cause.Error()}
	if errors.Is(cause, cli.ErrAdminOff) {
		probe.Help = "to check its disk, memory, certificates and backups, set listen.admin, and restart the member"
	} else if errors.Is(cause, cli.ErrSilent) {
		probe.Help = "check the firewall in front of that port, or name another way to it with --admin HOST:PORT"
	} else if errors.Is(cause, cli.ErrStarting) {
		probe.Help = uncheckedLoginHelp
	}
	return probe
}

// mayLogIn reports whether the user's login may go to the admin port. It may not if that port replaces --admin, which can be
// a tunnel.
func (p prober) mayLogIn() bool { return !p.env.Admin.Explicit || !p.passedOver }

// nameRules adds to the probes what the login may read of the rules. Without an answer, the probes stay as they are.
func (p prober) nameRules(ctx context.Context, probes []doctor.Probe) {
	if p.report.Problem != "" || !p.mayLogIn() || !slices.ContainsFunc(probes, doctor.Probe.HasRuleAdvice) { // a login may need a quorum
		return
	}
	if slices.ContainsFunc(probes, func(own doctor.Probe) bool { return own.ID == p.report.Node && own.Error != "" }) {
		return
	}
	var readable []doctor.Rule
	err := p.env.Admin.GetJSONWithLogin(ctx, p.admin(ctx), "/validators", &readable)
	if err != nil {
		return
	}
	for i := range probes {
		probes[i].NameRules(readable)
	}
}

// other asks another member where its admin port is, and reads its vitals there.
func (p prober) other(ctx context.Context, m *zookeeper.MemberReport) doctor.Probe {
	conn := *p.env.Conn
	conn.Servers = m.Clients
	report, _, err := conn.ClusterReport(ctx)
	if m.Clients == "" || err != nil || report.Node != m.ID {
		return doctor.Probe{ID: m.ID, Error: fmt.Sprintf("%s cannot be asked at %q", m.ID, m.Clients)}
	}
	admin := cli.ReachableAddress(report.Admin, m.Clients)
	if err := p.reach(ctx, admin, report); err != nil {
		return unchecked(m.ID, err)
	}
	_, own := p.readVitals(ctx, admin, report)
	return own
}

// readVitals reads the admin port of the server that sent a report. It returns the probes that the server has made of all
// members, and the one of the server itself. Their clock offsets refer to the clock of this machine.
func (p prober) readVitals(ctx context.Context, admin string, report *zookeeper.ClusterReport) (all []doctor.Probe, own doctor.Probe) {
	offset, err := p.readClock(ctx, admin)
	if err == nil {
		err = p.env.Admin.GetJSON(ctx, admin, "/vitals", &all)
	}
	if errors.Is(err, cli.ErrStarting) {
		return nil, unchecked(report.Node, err)
	}
	if err != nil {
		return nil, unchecked(report.Node, fmt.Errorf("its admin port: %w", cli.Fail(err)))
	}
	var whole []doctor.Probe // only a cluster with spaces needs the login, which a new one without a quorum cannot check
	if len(all) > 0 && all[0].Partial && p.mayLogIn() && p.env.Admin.GetJSONWithLogin(ctx, admin, "/vitals", &whole) == nil {
		all = whole
	}
	for i := range all {
		if all[i].ClockOffset += offset; all[i].ID == report.Node {
			own = all[i]
		}
	}
	if own.Instance != report.Instance {
		return nil, unchecked(report.Node, fmt.Errorf("%s is the admin port of another server", admin))
	}
	return all, own
}

// readClock reads from the Date header how far the server's clock is ahead. /vitals would take too long for that.
func (p prober) readClock(ctx context.Context, address string) (offset time.Duration, err error) {
	start := time.Now()
	response, err := p.env.Admin.Get(ctx, address, "/metrics")
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if at, err := http.ParseTime(response.Header.Get("Date")); err == nil {
		offset = at.Add(time.Second / 2).Sub(start.Add(time.Since(start) / 2))
	}
	return offset, nil
}
