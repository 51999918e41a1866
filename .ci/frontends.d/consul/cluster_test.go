// Package consul tests examples/frontend-consul with HashiCorp's client and Patroni. It needs grove, frontend-consul and
// patroni in PATH, and a network of its own; see .ci/frontends.
package consul

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/consul/api"
)

const members = 3

// cluster is three members from `grove init`, each with the frontend.
type cluster struct {
	t      *testing.T
	ca     string
	kill   [members]func()
	tokens map[string]string // of each team
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// answer drops the metadata of a reply.
func answer[T, M any](value T, _ M, err error) T { return must(value, err) }

func startCluster(t *testing.T) *cluster {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("XDG_CONFIG_HOME", dir)
	t.Setenv("GROVE_TIMEOUT", "2m")
	c := &cluster{t: t, ca: dir + "/grove-cluster/users/admin/ca.pem", tokens: map[string]string{}}
	c.run("grove", "init", "--members", "localhost,localhost,localhost")
	t.Setenv("GROVE_PROFILE", dir+"/grove-cluster/users/admin/profile.yaml")
	c.install("first build")
	for i := range members {
		file := fmt.Sprintf("grove-cluster/members/n%d/koanf.yaml", i+1)
		must(0, os.WriteFile(file, fmt.Appendf(must(os.ReadFile(file)), `
frontends:
  - name: consul
    command: %s/plugin
    listen: 127.0.0.1:%d
    tls: true
    grant: ["keys:/consul", leases, "as:frontend:consul"]
`, dir, 8500+i), 0o600))
		c.kill[i] = c.spawn(fmt.Sprint("n", i+1), "grove", "serve", "--config", file, "--data.min_free", "80MiB")
	}
	c.await("the root of the keys", func() bool { return exec.Command("grove", "ls", "/consul").Run() == nil })
	for _, team := range []string{"shop", "bank"} {
		c.run("grove", "user", "add", team, "--password", "secret")
		c.run("grove", "space", "add", team, "/consul/"+team, "--owner", team)
		c.tokens[team] = c.run("grove", "--user", team+":secret", "token", "create")
	}
	return c
}

// install replaces the plugin's file. The mark at its end makes it another build.
func (c *cluster) install(mark string) {
	program := must(os.ReadFile(must(exec.LookPath("frontend-consul"))))
	must(0, os.WriteFile("plugin.new", append(program, mark...), 0o700))
	must(0, os.Rename("plugin.new", "plugin"))
}

// running counts the processes of the plugin's present file.
func (c *cluster) running() (count int) {
	for _, program := range must(filepath.Glob("/proc/[0-9]*/exe")) {
		if file, err := os.Stat(program); err == nil && os.SameFile(file, must(os.Stat("plugin"))) {
			count++
		}
	}
	return count
}

func (c *cluster) leader() int {
	list := c.run("grove", "member", "list")
	for line := range strings.Lines(list) {
		var n int
		if _, err := fmt.Sscanf(line, "n%d", &n); err == nil && strings.Contains(line, "leads") {
			return n - 1
		}
	}
	panic("no leader in " + list)
}

func (c *cluster) client(team string, member int) *api.Client {
	return must(api.NewClient(&api.Config{
		Address: fmt.Sprint("https://localhost:", 8500+member%members), Token: c.tokens[team], TLSConfig: api.TLSConfig{CAFile: c.ca},
		WaitTime: time.Minute, // the client then sends wait with every request
	}))
}

func (c *cluster) run(program string, args ...string) string {
	c.t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// spawn runs a program until the test ends, with its output in NAME.log.
func (c *cluster) spawn(name, program string, args ...string) (kill func()) {
	log := must(os.Create(name + ".log"))
	defer log.Close()
	cmd := exec.Command(program, args...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(0, cmd.Start())
	kill = func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
	c.t.Cleanup(func() {
		kill()
		if text := must(os.ReadFile(log.Name())); c.t.Failed() {
			c.t.Logf("%s ends with:\n%s", log.Name(), text[max(0, len(text)-3000):])
		}
	})
	return kill
}

func (c *cluster) await(what string, done func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !done(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatal("timed out waiting for " + what)
		}
	}
}
