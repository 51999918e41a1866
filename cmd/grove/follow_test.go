package main

import (
	"context"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
)

// superuserFlag gives a server the login super:admin.
const superuserFlag = " --auth.super digest:super:xQJmxLMiHGwaqBvst5y6rkB6HQs="

// runningCommand is a command that must run until the end of its test.
type runningCommand struct {
	t              *testing.T
	line           string
	stdout, stderr logBuffer
	ended          atomic.Bool
}

func (w *workstation) keepRunning(line string) *runningCommand {
	c := &runningCommand{t: w.t, line: line}
	ctx, interrupt := context.WithCancel(networktest.Context(w.t))
	var running sync.WaitGroup
	running.Go(func() {
		if status := run(ctx, strings.Fields(line), nil, &c.stdout, &c.stderr); status != 0 {
			w.t.Errorf("grove %s: status %d", line, status)
		}
		c.ended.Store(true)
	})
	w.t.Cleanup(func() {
		interrupt()
		running.Wait()
	})
	time.Sleep(time.Second)
	return c
}

// printed checks the output since the last call against two patterns.
func (c *runningCommand) printed(stdout, stderr string) {
	c.t.Helper()
	for stream, pattern := range map[*logBuffer]string{&c.stdout: stdout, &c.stderr: stderr} {
		stream.mu.Lock()
		if text := stream.text.String(); c.ended.Load() || !regexp.MustCompile("(?s)"+pattern).MatchString(text) {
			c.t.Errorf("grove %s (ended: %v): want %q, got:\n%s", c.line, c.ended.Load(), pattern, text)
		}
		stream.text.Reset()
		stream.mu.Unlock()
	}
}

// The cluster goes back to a backup. In the second story its zxids are then below those that the commands have seen.
func TestCommandsContinueAfterRestore(t *testing.T) {
	for name, story := range map[string]struct{ flags, cause string }{
		"higher zxids": {"", "expired"},
		"lower zxids":  {" --above 0x10000000000000", "accept only a new session"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := newWorkstation(t)
				w.serve("--data.dir first" + superuserFlag)
				w.works("create /w one --retry", "")
				w.works("backup save saved --auth super:admin", "")
				w.kill[0]()
				w.works("backup restore saved --data second"+story.flags, "")
				w.serve("--data.dir second")
				w.works("set /w two --retry", "")
				node, asJSON := w.keepRunning("watch /w"), w.keepRunning("watch /w --json")
				tree, treeAsJSON := w.keepRunning("watch /w --recursive"), w.keepRunning("watch /w --recursive --json")
				w.keepRunning("register /services/web host:80")

				w.kill[1]()
				w.works("backup restore saved --data third", "")
				w.serve("--data.dir third")
				time.Sleep(15 * time.Second)
				const notice = `\{"event":"EventsMissed","path":"/w","reason":"the session has ended"\}\n$`
				node.printed("^NodeDataChanged /w\n$", story.cause+".*may have missed events of /w")
				asJSON.printed(`^\{"event":"NodeDataChanged","path":"/w","zxid":\d+\}\n$`, notice)
				tree.printed("^EventsMissed /w\n$", "may have missed events of /w")
				treeAsJSON.printed("^"+notice, "")
				w.works("members /services/web", "host:80")

				w.works("create /w/a", "")
				time.Sleep(time.Second)
				node.printed("^NodeChildrenChanged /w\n$", "^$")
				tree.printed("^NodeCreated /w/a\n$", "^$")
			})
		})
	}
}

// The only server is down for many session timeouts. The session survives that.
func TestCommandsContinueAfterLongOutage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.serve("--data.dir data")
		w.works("create /w --retry", "")
		top, denials := w.keepRunning("top"), w.keepRunning("validator denials --follow")
		tree := w.keepRunning("watch /w --recursive")
		w.kill[0]()
		time.Sleep(time.Minute)
		w.serve("--data.dir data")
		time.Sleep(15 * time.Second)
		for _, line := range []string{"create /w/a", "create /w/a/b", "set /w/a/b x", "delete /w/a/b", "create /other"} {
			w.works(line, "")
		}
		time.Sleep(time.Second)
		tree.printed("NodeCreated /w/a\nNodeCreated /w/a/b\nNodeDataChanged /w/a/b\nNodeDeleted /w/a/b\n$", "connected again\n")
		top.printed("", "^warning: connection lost[^\n]*\nconnected again")
		denials.printed("", "^warning: connection lost[^\n]*\nconnected again")
	})
}

func startShopForFollowers(t *testing.T) *workstation {
	w := newWorkstation(t)
	w.serve("--data.dir data" + superuserFlag)
	w.works("user add ann --password a --retry --auth super:admin", "")
	w.works("space add shop /shop --owner ann --auth super:admin", "")
	w.works("create /shop/w --user ann:a", "")
	return w
}

func TestWatchReportsLostAndRegainedPermission(t *testing.T) {
	for name, story := range map[string]struct{ take, give string }{
		"role": {"user revoke ann shop.owner", "user grant ann shop.owner"},
		"ACL":  {"setacl /shop/w world:anyone:w", "setacl /shop/w world:anyone:rw"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := startShopForFollowers(t)
				node, tree := w.keepRunning("watch /shop/w --user ann:a"), w.keepRunning("watch /shop/w -r --user ann:a")
				w.works(story.take+" --auth super:admin", "")
				w.works("set /shop/w hidden --auth super:admin", "")
				time.Sleep(5 * time.Second)
				node.printed("^$", "read permission lost")
				tree.printed("^$", "read permission lost")
				w.expect(1, "", "watch /shop/w -r --user ann:a", "^grove: ")

				w.works(story.give+" --auth super:admin", "")
				time.Sleep(5 * time.Second)
				node.printed("^NodeDataChanged /shop/w\n$", "permission regained.*may have missed")
				tree.printed("^(EventsMissed /shop/w\n)+$", "permission regained.*may have missed")
				w.works("set /shop/w seen --user ann:a", "")
				time.Sleep(100 * time.Millisecond)
				node.printed("^NodeDataChanged /shop/w\n$", "^$")
				tree.printed("^NodeDataChanged /shop/w\n$", "^$")
			})
		})
	}
}

// The token expires, and the next token arrives only a minute later.
func TestCommandsWaitForRenewedToken(t *testing.T) {
	for name, story := range map[string]struct{ flag, prefix string }{
		"file":    {" --token @secret", ""},
		"profile": {" --profile ./secret", "token: "},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				w := startShopForFollowers(t)
				renew := func(ttl string) {
					token, _, _ := runGrove(t, "token", "create", "--user", "ann:a", "--ttl", ttl)
					if err := os.WriteFile("secret", []byte(story.prefix+token), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				renew("10s")
				node := w.keepRunning("watch /shop/w" + story.flag)
				members := w.keepRunning("members --follow /shop/web" + story.flag)
				register := w.keepRunning("register /shop/web host:80" + story.flag)
				time.Sleep(70 * time.Second)
				w.works("set /shop/w new --user ann:a", "")
				for _, c := range []*runningCommand{node, members, register} {
					c.printed("", "the session has ended.*cannot log in")
				}
				renew("1h")
				time.Sleep(5 * time.Second)
				node.printed("^NodeDataChanged /shop/w\n$", "in a new session.*may have missed")
				members.printed(`^- host:80.*\+ host:80`, "in a new session")
			})
		})
	}
}
