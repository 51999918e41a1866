package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"

	"github.com/grove-coordination/grove/adapters/nats"
	"github.com/grove-coordination/grove/cmd/internal/access/openid"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/cmd/internal/data/datakey"
	"github.com/grove-coordination/grove/cmd/internal/doctor"
	"github.com/grove-coordination/grove/cmd/internal/server/audit"
	"github.com/grove-coordination/grove/cmd/internal/server/credentials"
	"github.com/grove-coordination/grove/cmd/internal/server/metrics"
	"github.com/grove-coordination/grove/cmd/internal/server/reloadsocket"
	"github.com/grove-coordination/grove/core"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/sdk"
)

// The outcomes of a reload that has not applied everything.
const (
	reloadFailed  = "the reload has failed, and the old settings stay in force"
	reloadPartial = "the configuration was reloaded, but some changed keys need a restart"
)

// reloader reads the configuration again at each SIGHUP, and applies all of the changes that need no restart, or none.
type reloader struct {
	turn    sync.Locker   // is held during a reload, and guards running and etcd; see pluginControl.turn
	running config.Config // the settings that are in force
	etcd    []byte        // those of the frontend for etcd's clients
	load    func() (config.Config, error)

	node        *core.Node
	log         *slog.Logger
	level       *slog.LevelVar
	metrics     *metrics.Reloads
	credentials *credentials.Store
	providers   *openid.Verifier
	checkup     *checkup
	frontends   *frontends
	audit       *audit.Log // nil for none

	supervisor *plugins.Supervisor
	specsOf    func(*config.Config) ([]plugins.Spec, error) // the plugins with the frontends of a configuration
	relay      *nats.Relay
	keys       *datakey.Keyring // nil for none; a frontend that restarts gets the settings of the last reload
	memory     memoryBudget
}

// change holds a new configuration, and everything that was read and checked for it.
type change struct {
	config      config.Config
	needRestart []string
	credentials *credentials.Set
	providers   *openid.Set
	specs       []plugins.Spec
	nats        []byte // the settings of the NATS frontend; nil without an embedded server
	etcd        []byte // those of the frontend for etcd's clients; nil if it is off
}

// run reloads at each signal, and at each request on the socket, until ctx ends. Those that came while the server was
// starting count too. The socket may be nil.
func (r *reloader) run(ctx context.Context, signals <-chan os.Signal, socket net.Listener) error {
	select {
	case <-r.supervisor.Started():
	case <-ctx.Done():
	}
	if socket != nil && ctx.Err() == nil {
		var serving sync.WaitGroup
		defer serving.Wait()
		serving.Go(func() { reloadsocket.Serve(ctx, socket, r.reload) })
	}
	for ctx.Err() == nil {
		select {
		case <-signals:
			_ = r.reload(ctx) // the log has the error
		case <-ctx.Done():
		}
	}
	return nil
}

// reload carries out one reload, and reports its outcome in the metrics and then in the log. It returns nil if all
// of the configuration is in force.
func (r *reloader) reload(ctx context.Context) error {
	r.turn.Lock()
	defer r.turn.Unlock()
	next, err := r.prepare()
	if err == nil {
		err = r.apply(ctx, next)
	}
	if err != nil {
		r.reopenAuditLog()
		r.metrics.Failed()
		r.checkup.reporter.NoteReload(doctor.Reload{Failed: true})
		r.log.Error(reloadFailed, "error", parse.OneLine(err))
		return fmt.Errorf("%s: %s", reloadFailed, parse.OneLine(err))
	}
	r.metrics.Succeeded(len(next.needRestart))
	r.checkup.reporter.NoteReload(doctor.Reload{NeedRestart: next.needRestart})
	if len(next.needRestart) > 0 {
		keys := strings.Join(next.needRestart, " ")
		r.log.Warn(reloadPartial, "keys", keys)
		return fmt.Errorf("%s: %s", reloadPartial, keys)
	}
	r.log.Info("the configuration was reloaded")
	return nil
}

// prepare reads and checks the configuration and the files that it names. It changes nothing.
func (r *reloader) prepare() (*change, error) {
	loaded, err := r.load()
	if err != nil {
		return nil, err
	}
	next := new(change)
	if next.config, next.needRestart, err = r.running.Reloaded(&loaded); err != nil {
		return nil, err
	}
	if next.credentials, err = credentials.Read(&next.config, r.log); err != nil {
		return nil, err
	}
	if next.providers, err = openid.Read(next.config.Providers); err != nil {
		return nil, err
	}
	if next.specs, err = r.specsOf(&next.config); err != nil {
		return nil, err
	}
	if next.config.Etcd.Listen != "" {
		spec, err := etcdSpec(&next.config, r.memory)
		if err != nil {
			return nil, err
		}
		next.etcd = spec.Settings
	}
	if !next.config.NATS.Embedded() {
		return next, nil
	}
	spec, err := natsSpec(&next.config, r.relay, r.keys, 0)
	if err != nil {
		return nil, err
	}
	if err := nats.New().Configure(spec.Settings); err != nil {
		return nil, fmt.Errorf("nats: %w", err)
	}
	next.nats = spec.Settings
	return next, nil
}

// apply puts a change in force. The steps that can fail come first.
func (r *reloader) apply(ctx context.Context, next *change) error {
	var auditFile *os.File
	if r.audit != nil {
		var err error
		if auditFile, err = audit.OpenFile(next.config.Log.Audit); err != nil {
			return fmt.Errorf("log.audit: %w", err)
		}
	}
	if err := r.applyToPlugins(ctx, next); err != nil {
		if auditFile != nil {
			_ = auditFile.Close() // nothing was written
		}
		return err
	}
	if auditFile != nil {
		r.audit.Switch(auditFile)
	}
	if outdated := r.providers.Replace(next.providers); len(outdated) > 0 {
		r.node.Revoke(outdated)
	}
	r.replaceCredentials(next.credentials)
	r.checkup.certificates.Load(&next.config)
	r.checkup.noteConfig(next.config)
	r.level.Set(levelOf(next.config.Log))
	r.running, r.etcd = next.config, next.etcd
	return nil
}

// replaceCredentials puts new credentials in force, and then ends the connections that only the old ones allow. A login that
// is under way is checked again when its session has the identity, so it meets one of the two steps.
func (r *reloader) replaceCredentials(next *credentials.Set) {
	old := r.credentials.Current()
	r.credentials.Replace(next)
	r.frontends.setUsers(next)
	for _, name := range old.Unlisted(next) {
		r.node.Revoke([]sdk.Identity{core.ListedClient(r.running.Etcd.Root, name)})
	}
	if lost := old.Lost(next, func(user string) bool { return isAccount(r.node, user) }); len(lost) > 0 {
		r.node.Revoke(lost)
		r.log.Info("the connections of removed or changed users and superusers were closed", "identities", len(lost))
	}
}

// applyToPlugins reloads the frontends, and the credentials of the built-in ones. After an error the old ones are in force.
func (r *reloader) applyToPlugins(ctx context.Context, next *change) error {
	old := r.supervisor.Specs()
	switch _, err := r.supervisor.Reload(next.specs); {
	case errors.Is(err, plugins.ErrInForce): // a frontend that was broken before must not keep a new password out
		r.log.Warn("a frontend needs attention", "error", parse.OneLine(err))
	case err != nil:
		return fmt.Errorf("frontends: %w", err)
	}
	err := r.reconfigureBuiltins(ctx, next)
	if err == nil {
		return nil
	}
	if _, undo := r.supervisor.Reload(old); undo != nil && !errors.Is(undo, plugins.ErrInForce) {
		return fmt.Errorf("%w; the old frontends could not be restored: %w", err, undo)
	}
	return err
}

// reconfigureBuiltins gives their new settings to the built-in frontends. NATS comes last, because it disconnects clients.
func (r *reloader) reconfigureBuiltins(ctx context.Context, next *change) error {
	if next.etcd != nil {
		if err := r.supervisor.Reconfigure(ctx, config.EtcdName, next.etcd); err != nil {
			return fmt.Errorf("etcd: %w", err)
		}
	}
	if next.nats == nil {
		return nil
	}
	err := r.supervisor.Reconfigure(ctx, natsName, next.nats)
	if err == nil {
		return nil
	}
	if next.etcd != nil {
		if undo := r.supervisor.Reconfigure(ctx, config.EtcdName, r.etcd); undo != nil {
			return fmt.Errorf("nats: %w; the old settings of etcd's port could not be restored: %w", err, undo)
		}
	}
	return fmt.Errorf("nats: %w", err)
}

// reopenAuditLog opens the audit log under its old name. Logrotate must get its new file even if the configuration is bad.
func (r *reloader) reopenAuditLog() {
	if r.audit == nil {
		return
	}
	if file, err := audit.OpenFile(r.running.Log.Audit); err == nil { // otherwise the audit log reports it at its next line
		r.audit.Switch(file)
	}
}
