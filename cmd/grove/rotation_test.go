package main

import (
	"os"
	"testing"
	"time"
)

// The session began with the old CAs, and continues after the member has restarted with only the new CAs.
func TestSessionOutlivesTheCAs(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const member = "--config grove-cluster/members/n1/koanf.yaml --tls.client_auth need"
		const admin = " --profile grove-cluster/users/admin/profile.yaml"
		w := newWorkstation(t)
		w.works("init --members 127.0.0.1", "")
		w.serve(member)
		w.works("put /w/a first"+admin, "")
		watcher := w.keepRunning("watch /w --into out" + admin)
		watcher.printed("1 written", "^$")
		for _, stage := range []string{"trust", "issue", "drop"} {
			w.works("init rotate-ca "+stage, "")
			w.works("put /w/a "+stage+admin, "")
			time.Sleep(time.Second)
			watcher.printed("1 written", "^$")
		}
		w.kill[0]()
		w.serve(member)
		w.works("put /w/a last"+admin, "")
		time.Sleep(time.Minute)
		watcher.printed("1 written", "^warning: connection lost[^\n]*\nconnected again\n$")
	})
}

func TestWatcherSaysThatItsCAIsOutdated(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const member = "--config grove-cluster/members/n1/koanf.yaml"
		const admin = " --profile grove-cluster/users/admin/profile.yaml"
		copyCA := func() {
			ca, err := os.ReadFile("grove-cluster/users/admin/ca.pem")
			if err == nil {
				err = os.WriteFile("copy.pem", ca, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		w := newWorkstation(t)
		w.works("init --members 127.0.0.1", "")
		w.serve(member)
		w.works("put /w/a first"+admin, "")
		copyCA()
		watcher := w.keepRunning("watch /w --into out --tls-ca copy.pem" + admin)
		watcher.printed("1 written", "^$")
		w.kill[0]()
		for _, stage := range []string{"trust", "issue", "drop"} {
			w.works("init rotate-ca "+stage, "")
		}
		w.serve(member)
		w.works("put /w/a last"+admin, "")
		time.Sleep(time.Minute)
		watcher.printed("^$", "^warning: connection lost[^\n]*\nwarning: cannot connect: [^\n]*unknown authority[^\n]*\n$")
		copyCA()
		time.Sleep(time.Minute)
		watcher.printed("1 written", "connected again")
	})
}
