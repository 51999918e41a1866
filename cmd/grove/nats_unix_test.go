//go:build slow && unix

package main

import (
	"strings"
	"testing"
)

const withSuperuser = "auth.super: digest:super:lK75jTNcA+U9vtVEw5vB51mj/w4=\n"

// nats runs a subcommand of 'grove nats' at the server's embedded NATS server, and returns all that it prints.
func (s *reloadable) nats(args ...string) string {
	s.t.Helper()
	out, err := s.command(append([]string{"nats", "--retry", "--timeout", "1m"}, append(args, "--url", s.await(0, natsStarted))...)...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("grove nats %s: %v: %s\n%s", args, err, out, s.logged())
	}
	return string(out)
}

// The commands that only look find a resting server healthy, and leave it at rest. A reader of the stream wakes it.
func TestLookingDoesNotWakeNATS(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "")
	s.start()
	s.grove("create", "/before")
	s.metric(`grove_plugin_up\{plugin="nats"\} 1`)
	s.metric(`grove_frontend_nats_resting\{plugin="nats"\} 1`)
	admin := strings.TrimPrefix(s.address("admin"), "http://")
	for range 2 {
		s.expect(s.nats("status"), "ready; the shared stream is filled at its first use")
		doctor, _ := s.command("doctor", "--server", s.address("ZooKeeper clients"), "--admin", admin).Output() // other checks may warn
		s.expect(string(doctor), "ok +nats +NATS is ready")
	}
	s.metric(`grove_plugin_warning\{plugin="nats"\} 0`)
	s.metric(`grove_plugin_feed_lag_seconds\{plugin="nats"\} 0`)
	if strings.Contains(s.logged(), "NATS is in use") {
		t.Fatal("the server is awake:\n", s.logged())
	}
	s.expect(s.nats("tail", "--from", "all", "-n", "1"), "grove.created.before")
	s.await(0, "NATS is in use")
}

// The first NATS client of a restored server comes after further changes. It finds a gap, these changes, and a snapshot.
func TestStreamOfARestoredServerHasAGap(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", withSuperuser)
	s.start()
	s.grove("create", "/saved")
	s.grove("backup", "save", "saved.grove", "--auth", "super:secret")

	restored := s.another()
	if out, err := s.command("backup", "restore", "saved.grove", "--data", restored.path("grove-data")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	restored.write("koanf.yaml", withSuperuser)
	restored.start()
	restored.grove("create", "/later")
	restored.expect(restored.nats("tail", "--from", "all", "-n", "2"), `\ngrove.gap .*\ngrove.created.later `)
	restored.expect(restored.nats("tail", "--from", "all", "-n", "1", "grove.snapshot.saved"), `gap: the changes after zxid 0 (?s:.*)path=/saved`)
}

// A tail finds the NATS server of its cluster, logs in with the next token of its file, and ends when there is none.
func TestTailFollowsItsClusterAndItsToken(t *testing.T) {
	s := newReloadable(t)
	s.write("koanf.yaml", "sasl.users: super:secret\n")
	s.start()
	server := "--server=" + s.address("ZooKeeper clients")
	admin := func(line string) string {
		out, errs, ok := s.run(append(strings.Fields(line), server, "--sasl=super:secret")...)
		if !ok {
			t.Fatal(line, errs)
		}
		return out
	}
	admin("user add ann")
	old, next := admin("token create ann"), admin("token create ann")
	s.write("token", old)
	var said logBuffer
	tail := s.command("nats", "tail", "grove.*.app.>", "--from=all", server, "--token=@token", "--retry", "--timeout", hangLimit.String())
	tail.Stdout, tail.Stderr = &said, &said
	s.must(tail.Start())
	awaitChange := func(name string) {
		admin("create -p /app/" + name)
		s.until("the change of "+name, func() bool {
			said.mu.Lock()
			defer said.mu.Unlock()
			return strings.Contains(said.text.String(), "path=/app/"+name)
		})
	}
	awaitChange("first")
	s.write("token", next)
	admin("token revoke " + old)
	awaitChange("second")
	admin("token revoke " + next)
	if err := tail.Wait(); tail.ProcessState.ExitCode() != 1 {
		t.Errorf("the tail has ended with %v", err)
	}
	s.expect(said.text.String(), `again: .*\ngrove: the connection has ended: nats: Authorization Violation\n\z`)
}
