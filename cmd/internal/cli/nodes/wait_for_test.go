package nodes

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/cli/clitest"
	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/sdk"
)

// letPass moves the virtual time on, and waits until all is quiet.
func letPass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// watcher runs 'grove watch --report /hosts' on a machine of this name. The result stops it, and returns its warnings.
func (c checkout) watcher(name, root, into string) (stop func() string) {
	ctx, cancel := context.WithCancel(network.With(c.Context(), oneServer{config: c.server.Config(name)}))
	stderr, err := os.Create(filepath.Join(c.TempDir(), "stderr"))
	c.check(err)
	var running sync.WaitGroup
	running.Go(func() {
		_, err := clitest.Run(ctx, Commands, stderr, "watch", root, "--into", into, "--report", "/hosts", "--report-name", name)
		c.check(err)
	})
	stop = func() string {
		cancel()
		running.Wait()
		stderr.Close()
		text, _ := os.ReadFile(stderr.Name())
		return string(text)
	}
	c.Cleanup(func() { stop() })
	letPass(time.Second)
	return stop
}

func TestImportWaitsForWatchers(t *testing.T) {
	withCheckout(t, func(c checkout) {
		const line = "import DIR /shop/config --delete --wait-for /hosts"
		c.files("a", "1", "b", "1")
		c.run(line, cli.ExitFailed, "the change is written, but no host of /shop/config is registered at /hosts")
		c.nodes("/shop/config/a", "1")

		web, parent := c.TempDir(), c.TempDir()
		stopWeb := c.watcher("web", "/shop/config", web)
		c.watcher("parent", "/shop", parent)
		c.watcher("far", "/far", c.TempDir())
		c.files("a", "2")
		c.run(line, cli.ExitOK, "2 of 2 hosts have applied the change", "warning: not waiting for far, which watches /far")
		if data, _ := os.ReadFile(filepath.Join(parent, "config", "a")); string(data) != "2" {
			t.Errorf("the host has %q", data)
		}
		c.run(line+" --json", cli.ExitOK, `{"hosts":[{"kind":"grove-watch","name":"parent"`)

		c.server.Cut("web")
		c.files("a", "3")
		c.run(line+" --dry-run", cli.ExitOK, "dry run: ")
		c.run(line+" --wait-timeout 3s", cli.ExitFailed, "1 of 2 hosts have applied the change; waiting for web\n",
			"host web ("+web+") has not answered", "the change is written, but 1 of 2 hosts have applied the change (late: web)")

		// The host loses its session, and answers in the next session.
		time.AfterFunc(time.Minute, func() { c.server.Heal("web") })
		c.run(line, cli.ExitOK, "2 of 2 hosts have applied the change")

		c.create("/shop/"+strings.Repeat("x", 300), "no file can have this name", sdk.ModePersistent)
		c.files("a", "4")
		c.run(line, cli.ExitFailed, "host parent ("+parent+") has refused: ", "(refused: parent)")
		if log := stopWeb(); strings.Contains(log, "cannot report") {
			t.Errorf("the end of a session has caused a second warning: %s", log)
		}
	})
}

func TestImportPrintsTheOutputOfHostsOnce(t *testing.T) {
	withCheckout(t, func(c checkout) {
		for _, name := range strings.Split("abcdefghijkl", "") {
			c.create("/hosts/"+name, `{"kind": "grove-watch", "name": "`+name+`", "path": "/config", "failed": 999999999999999999,
				"error": "the check failed", "output": "line 1\u001b[2J\n::error::line 2\n"}`, sdk.ModeEphemeral)
		}
		c.files("a", "1")
		c.run("import DIR /config --wait-for /hosts", cli.ExitFailed, "  | line 1?[2J\n  | ::error::line 2\n",
			"host l () has refused: the check failed", "(refused: a, b, c, d, e, f, g, h, i, j and 2 more)")
	})
}

func TestImportLosesItsServerDuringTheWait(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.create("/hosts/slow", `{"kind": "grove-watch", "name": "slow", "path": "/config"}`, sdk.ModeEphemeral)
		c.files("a", "1")
		time.AfterFunc(time.Second, func() { c.server.Cut("shell") })
		c.run("import DIR /config --wait-for /hosts", cli.ExitFailed, "the change is written, but the hosts' answers are unknown")
	})
}

func TestLoginWithoutRightsForTheReports(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.create("/config/a", "1", sdk.ModePersistent)
		_, err := c.other.Create(c.Context(), "/hosts", nil, sdk.ModePersistent, []sdk.ACL{{Perms: sdk.PermAdmin, Identity: sdk.Anyone}})
		c.check(err)
		dir := c.TempDir()
		stop := c.watcher("web", "/config", dir)
		c.files("a", "2")
		c.run("import DIR /config --wait-for /hosts", cli.ExitFailed, "--wait-for cannot read the hosts", "nothing is written")
		c.nodes("/config/a", "1")
		if data, _ := os.ReadFile(filepath.Join(dir, "a")); string(data) != "1" {
			t.Errorf("the host has %q", data)
		}

		letPass(time.Minute)
		_, err = c.other.SetACL(c.Context(), "/hosts", sdk.OpenACL(), sdk.AnyVersion)
		c.check(err)
		letPass(time.Minute)
		c.run("import DIR /config --wait-for /hosts", cli.ExitOK, "1 of 1 hosts")
		if log := stop(); strings.Count(log, "cannot report to /hosts") != 1 || strings.Count(log, "works again") != 1 {
			t.Errorf("the watcher has printed %q", log)
		}
	})
}

// onlyPipeline is an ACL for the commands that have pipelineLogin. Watchers have no login.
var onlyPipeline = []sdk.ACL{
	{Perms: sdk.PermAll, Identity: sdk.Identity{Scheme: "digest", ID: "pipeline:n5Lg1kToFwEnri4osWgvJRLZSuM="}},
	{Perms: sdk.PermAdmin, Identity: sdk.Anyone},
}

const pipelineLogin = " --auth pipeline:secret"

func (c checkout) setACL(path string, acl []sdk.ACL) {
	_, err := c.other.SetACL(c.Context(), path, acl, sdk.AnyVersion)
	c.check(err)
}

func TestHostThatLacksAnUnreadableNodeIsNotCurrent(t *testing.T) {
	for name, late := range map[string]bool{"at the start": false, "later in the session": true} {
		t.Run(name, func(t *testing.T) {
			withCheckout(t, func(c checkout) {
				const line = "import DIR /h --wait-for /hosts" + pipelineLogin
				dir := c.TempDir()
				c.create("/h/sub/b", "1", sdk.ModePersistent)
				if late {
					c.watcher("web", "/h", dir)
				}
				_, err := c.other.Create(c.Context(), "/h/sub/key", []byte("1"), sdk.ModePersistent, onlyPipeline)
				c.check(err)
				if !late {
					c.watcher("web", "/h", dir)
				}
				c.files("a", "2", "sub/key", "2")
				c.run(line, cli.ExitFailed, "cannot read the subtree: cannot update "+dir+": /h/sub/key: not authorized", "(refused: web)")
				if data, _ := os.ReadFile(filepath.Join(dir, "a")); data != nil {
					t.Errorf("the host has %q of the incomplete change", data)
				}

				c.setACL("/h/sub/key", sdk.OpenACL())
				letPass(time.Minute)
				c.run(line, cli.ExitOK, "1 of 1 hosts")
			})
		})
	}
}

func TestImportNamesAHostThatHasLostItsRight(t *testing.T) {
	withCheckout(t, func(c checkout) {
		dir := c.TempDir()
		c.create("/h/a", "1", sdk.ModePersistent)
		c.watcher("web", "/h", dir)
		c.setACL("/h/a", onlyPipeline)
		c.setACL("/h", onlyPipeline)
		letPass(time.Minute)
		c.files("a", "2")
		c.run("import DIR /h --wait-for /hosts"+pipelineLogin, cli.ExitFailed, "host web ("+dir+") cannot read the subtree: ")
	})
}

func TestImportFailsIfTheHostsHaveOnlyALaterChange(t *testing.T) {
	withCheckout(t, func(c checkout) {
		const line = "import DIR /h --wait-for /hosts"
		c.watcher("web", "/h", c.TempDir())
		c.files("a", "1")
		if out := c.run(line, cli.ExitOK, "1 of 1 hosts"); strings.Contains(out, "later change") {
			t.Errorf("without a later change: %s", out)
		}

		overtake := func() {
			c.server.Cut("web")
			c.files("a", "typo")
			time.AfterFunc(time.Second, func() {
				c.set("/h/a", "fixed")
				c.server.Heal("web")
			})
		}
		overtake()
		c.run(line, cli.ExitFailed, "the change is written, but a later change has replaced", "--or-later accepts that")
		overtake()
		c.run(line+" --or-later", cli.ExitOK, "1 of 1 hosts")
	})
}

func TestImportWaitsForEnoughHosts(t *testing.T) {
	withCheckout(t, func(c checkout) {
		const line = "import DIR /h --wait-for /hosts"
		c.files("a", "1")
		began := time.Now()
		c.run(line, cli.ExitFailed, "no host of /h is registered")
		if took := time.Since(began); took > time.Second {
			t.Errorf("the default has waited %v for a first host", took)
		}
		c.run(line+" --min-hosts 1", cli.ExitFailed, "waiting for more hosts to register", "no host of /h is registered")

		c.watcher("one", "/h", c.TempDir())
		c.watcher("two", "/h", c.TempDir())
		c.server.Cut("two")
		c.files("a", "2")
		c.run(line+" --min-hosts 2", cli.ExitFailed, "(left: two)")
		c.run(line+" --min-hosts 2", cli.ExitFailed, "1 of 2 hosts have applied the change (not registered: 1 of --min-hosts 2)")
		time.AfterFunc(time.Minute, func() { c.server.Heal("two") })
		c.run(line+" --min-hosts 2", cli.ExitOK, "2 of 2 hosts have applied the change")
	})
}

func TestWrongFlagsForReports(t *testing.T) {
	withCheckout(t, func(c checkout) {
		c.files("a", "1")
		for line, text := range map[string]string{
			"watch /config --report /hosts":                          "--report needs --into",
			"watch /config --into DIR --report /hosts --once":        "does not work with --once",
			"watch /config --into DIR --report /config/hosts":        "/config/hosts and /config overlap",
			"watch /config --into DIR --report hosts":                "--report: ",
			"watch /config --into DIR --report-name a":               "--report-name needs --report",
			"watch /config --into DIR --report /h --report-name a/b": `"a/b" is not a node's name`,
			"import DIR /config --wait-for /config/hosts":            "overlap",
			"import DIR /config --min-hosts 2":                       "--min-hosts needs --wait-for",
			"import DIR /config --wait-for /hosts --min-hosts 0":     "at least 1",
			"import DIR /config --wait-for=":                         "--wait-for: ",
			"import DIR /config --wait-timeout 1s":                   "--wait-timeout needs --wait-for",
			"import DIR /config --wait-for /hosts --wait-timeout 0s": "must be positive",
		} {
			c.run(line, cli.ExitUsage, text)
		}
		c.nodes("/config", "absent")
	})
}
