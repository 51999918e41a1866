package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/system/network"
	"github.com/grove-coordination/grove/cmd/internal/system/network/networktest"
)

// An ordinary account follows a cluster that loses its members one by one.
func TestStatusWhileMembersFail(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		e := newEnsembleWith(t, func(string) []string { return []string{superFlag, "--listen.http=off", "--data.min_free=80MiB"} })
		e.leader()
		servers := e.servers[2].zookeeper + "," + e.servers[0].zookeeper
		expect := func(line string, want int, patterns ...string) {
			t.Helper()
			out, errs, status := runGrove(t, append(strings.Fields(line), "--server", servers)...)
			if status != want {
				t.Fatalf("%s: status %d, want %d:\n%s%s", line, status, want, out, errs)
			}
			for _, pattern := range patterns {
				if !regexp.MustCompile("(?m)" + pattern).MatchString(out + errs) {
					t.Errorf("%s: no match for %q:\n%s%s", line, pattern, out, errs)
				}
			}
		}
		time.Sleep(10 * time.Second)
		expect("--auth super:secret user add ann --password a", 0)
		expect("--auth super:secret space add shop /shop --owner ann", 0)
		const status = "status --user ann:a"
		expect(status, 0, `^leader: +n\d$`, `^voters: +3 of 3 up`, `^n\d +leader +up +\S+:\d+ +0 +\w+s +[\d.]+ GiB`)

		e.kill(e.servers[2])
		time.Sleep(20 * time.Second)
		expect(status, 0, `^health: +warning \(reported by n1\)`, `^voters: +2 of 3 up`, `^n3 +voter +down `, `^warning +members +n3 is down`)

		silent, err := network.Listen(networktest.Context(t), e.servers[2].zookeeper) // like a member that hangs
		if err != nil {
			t.Fatal(err)
		}
		expect(status, 0, `reported by n1`, `^n2 +\w+ +up .* GiB`)
		expect("member list", 0, `^n3 .* down: `)
		silent.Close()

		e.kill(e.servers[1])
		time.Sleep(20 * time.Second)
		expect(status, 4, `^health: +problem`, `^leader: +none known`, `^n1 +voter +up +\S+ +- +\w+s `, `^problem +quorum `)
		expect(status+" --json", 4, `^\{"health":"problem","reported_by":"n1","voters":3,"voters_up":1,"quorum":2,"members":\[\{"id":"n1",`,
			`"uptime_seconds":[1-9]`, `"check":"quorum","state":"problem"`)

		e.kill(e.servers[0])
		expect(status, 1, `\Agrove: connect to .*\n\z`)
	})
}
