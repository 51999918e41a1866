package server

import (
	"cmp"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/server/reloadsocket"
	"github.com/grove-coordination/grove/plugins"
	"github.com/grove-coordination/grove/plugins/confine"
)

// sandboxes decides what the frontends of the configuration must not use of this member.
type sandboxes struct {
	initial *config.Config
	inForce *atomic.Pointer[config.Config] // nil until the server has started
	opts    *Options
	ports   *listeners
}

// addTo gives limits to the specs of the frontends of cfg, which are the last specs.
func (s sandboxes) addTo(specs []plugins.Spec, cfg *config.Config) {
	specs = specs[len(specs)-len(cfg.Frontends):]
	for i, f := range cfg.Frontends {
		if isTrusted(f) {
			continue
		}
		specs[i].NeedsSandbox = s.initial.LoginRequired()
		specs[i].Limits = func() confine.Limits { return s.limits(f, cfg) }
	}
}

// isTrusted reports whether a frontend runs without a sandbox. Grove's own frontends are the member's code.
func isTrusted(f config.Frontend) bool {
	return f.Trusted || f.GroveProtocol() != "" && isThisProgram(f.Command)
}

// limits returns the limits of a frontend of cfg at this moment. During a reload, cfg is not yet in force.
func (s sandboxes) limits(f config.Frontend, cfg *config.Config) confine.Limits {
	limits := confine.Limits{
		Private: slices.Concat([]string{s.opts.ConfigFile, s.opts.VotersFile}, s.unnamedSecrets()),
		Ports:   slices.Concat(s.portsWithoutLogin(), s.portsOfOthers(f, cfg)),
		Wanted:  wantedPaths(f),
	}
	if dir, err := os.UserCacheDir(); err == nil && exists(filepath.Join(dir, "grove")) { // the commands run its machine code
		limits.ReadOnly = []string{filepath.Join(dir, "grove")}
	}
	if s.opts.ReloadSocket != "" {
		limits.Private = append(limits.Private, s.opts.ReloadSocket, reloadsocket.TokenPath(s.opts.ReloadSocket))
	}
	for _, c := range []*config.Config{s.initial, s.inForce.Load(), cfg} {
		if c == nil {
			continue
		}
		private, public := c.OwnPaths()
		secrets, programs := keyCommandFiles(c)
		limits.Private = slices.Concat(limits.Private, private, secrets)
		limits.ReadOnly = slices.Concat(limits.ReadOnly, public, programs, otherPrograms(f, c.Frontends))
		for _, other := range c.Frontends {
			private, public := other.OwnPaths()
			private = slices.DeleteFunc(private, func(path string) bool { return slices.Contains(textsIn(f.Config), path) })
			if other.Name != f.Name {
				limits.Private, limits.ReadOnly = append(limits.Private, private...), append(limits.ReadOnly, public...)
			}
		}
	}
	limits.Private = withVolumes(distinct(limits.Private))
	limits.ReadOnly = distinct(limits.ReadOnly)
	return limits
}

func distinct(paths []string) []string {
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(paths), func(path string) bool { return path == "" })
}

// unnamedSecrets returns the secrets that Grove keeps on this machine, and that no setting names.
func (s sandboxes) unnamedSecrets() []string {
	paths := slices.Concat(config.ServiceSecrets(), clusterSecrets(s.opts.ConfigFile))
	paths = append(paths, "/run/user/"+strconv.Itoa(os.Geteuid())) // the sockets and credentials of the user's session
	if dir, err := os.UserConfigDir(); err == nil {                // the logins that 'grove login' has saved
		paths = append(paths, filepath.Join(dir, "grove", "profiles"))
	}
	return slices.DeleteFunc(paths, func(path string) bool { return !exists(path) })
}

// clusterSecrets returns the secrets around a configuration file, if the file lies in a directory from 'grove init'.
func clusterSecrets(file string) (paths []string) {
	file, err := filepath.EvalSymlinks(file)
	if err == nil {
		file, err = filepath.Abs(file)
	}
	if err != nil {
		return nil
	}
	own := filepath.Dir(file)
	for _, name := range []string{"member.pem", "first-admin.json", "nats-users.conf", "etcd-clients", "data.key", "voters"} {
		paths = append(paths, filepath.Join(own, name)) // a changed setting may no longer name the file
	}
	members := filepath.Dir(own)
	if filepath.Base(members) != "members" {
		return paths
	}
	for _, name := range []string{"authority", "users", "data.key", "nightly", "backup"} {
		paths = append(paths, filepath.Join(filepath.Dir(members), name))
	}
	others, _ := os.ReadDir(members) // a frontend cannot use the entries of a directory that the member cannot list
	for _, other := range others {
		dir := filepath.Join(members, other.Name())
		if dir != own && (exists(filepath.Join(dir, "koanf.yaml")) || exists(filepath.Join(dir, "member.pem"))) {
			paths = append(paths, dir)
		}
	}
	return paths
}

// withVolumes adds each Secret or ConfigMap of Kubernetes that has one of the files. Its other keys are secret too.
func withVolumes(files []string) []string {
	for _, file := range slices.Clone(files) {
		if dir := filepath.Dir(file); exists(filepath.Join(dir, "..data")) {
			files = append(files, dir)
		}
	}
	return files
}

// keyCommandFiles returns the files that data.key_command names. A script counts as a secret, because it may hold the key.
func keyCommandFiles(cfg *config.Config) (secrets, programs []string) {
	for _, word := range cfg.KeyCommandWords() {
		path := os.ExpandEnv(word)
		if program, err := exec.LookPath(path); err == nil && !isRegular(path) {
			programs = append(programs, program) // a shared tool, which may be a script
			continue
		}
		if !isRegular(path) {
			continue
		}
		if isBinary(path) {
			programs = append(programs, path)
		} else {
			secrets = append(secrets, path)
		}
	}
	return secrets, programs
}

// portsWithoutLogin returns the member's ports at which a frontend could do more than its grants allow.
func (s sandboxes) portsWithoutLogin() []int {
	cfg := s.initial
	var addresses []string
	add := func(listeners ...net.Listener) {
		for _, listener := range listeners {
			if listener != nil {
				addresses = append(addresses, listener.Addr().String())
			}
		}
	}
	if cfg.TLS.PeerCertificate == "" { // any program can then act as a member, also at the other members
		add(s.ports.peer)
		addresses = append(addresses, cfg.Cluster.Join...)
		for _, member := range cfg.Members {
			addresses = append(addresses, member.Addr)
		}
	}
	if !cfg.AdminRequiresLogin() && cfg.TLS.Admin != "need" {
		add(s.ports.admin)
	}
	if !cfg.RequireLogin {
		add(s.ports.zookeeper, s.ports.zookeeperTLS, s.ports.http, s.ports.httpTLS)
		addresses = append(addresses, cfg.Etcd.Listen)
		if cfg.NATS.Embedded() {
			addresses = append(addresses, cfg.NATS.Listen)
		}
	}
	return portsOf(addresses)
}

// portsOfOthers returns the ports at which f could use the grants of another frontend without a login.
func (s sandboxes) portsOfOthers(f config.Frontend, cfg *config.Config) []int {
	if s.initial.RequireLogin {
		return nil
	}
	all := cfg.Frontends
	if now := s.inForce.Load(); now != nil {
		all = slices.Concat(all, now.Frontends)
	}
	var addresses []string
	for _, other := range all {
		if other.Name != f.Name {
			addresses = append(addresses, listenAddress(other))
		}
	}
	return portsOf(addresses)
}

// listenAddress returns the address at which a frontend listens, or "" if its entry does not tell.
func listenAddress(f config.Frontend) string {
	var byDefault string
	switch protocol := f.GroveProtocol(); {
	case protocol == config.EtcdName:
		byDefault = ":2379"
	case protocol == "nats" && f.Text("url") == "":
		byDefault = ":4222"
	}
	return cmp.Or(f.Listen, f.Text("listen"), byDefault)
}

func portsOf(addresses []string) (ports []int) {
	for _, address := range addresses {
		_, text, _ := net.SplitHostPort(address) // an empty address has no port
		if port, _ := strconv.Atoi(text); port > 0 {
			ports = append(ports, port)
		}
	}
	return ports
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}
