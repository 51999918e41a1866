package doctor

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/config"
	"github.com/grove-coordination/grove/cmd/internal/doctor/survey"
	"github.com/grove-coordination/grove/core/replica"
	"github.com/grove-coordination/grove/sdk"
)

// expect compares findings, each as "state check text".
func expect(t *testing.T, found Findings, want ...string) {
	t.Helper()
	var got []string
	for _, f := range found {
		got = append(got, f.State+" "+f.Check+" "+f.Text)
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("found\n%s\ninstead of\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestDoctorNamesMembersThatJavaCannotRead(t *testing.T) {
	var found Findings
	checkNumbers(&found, &zookeeper.ClusterReport{Members: []zookeeper.MemberReport{{ID: "a"}, {ID: "b"}, {ID: "g-0"}, {ID: "g-10"}, {ID: "more-0"}}})
	expect(t, found, "warning members the names g-0 and more-0 end with the same number, so Java clients cannot read /zookeeper/config")
}

func TestDoctorMembers(t *testing.T) {
	leader, follower, down := zookeeper.MemberReport{ID: "n1", Leads: true}, zookeeper.MemberReport{ID: "n2"}, zookeeper.MemberReport{ID: "n3", Problem: "gone"}
	for _, test := range []struct {
		members []zookeeper.MemberReport
		want    []string
	}{
		{[]zookeeper.MemberReport{leader}, []string{"ok quorum n1 leads, and 1 of 1 voters run", "ok members all members run", "ok lag no member is far behind"}},
		{[]zookeeper.MemberReport{leader, follower, down}, []string{
			"warning members n3 is down: gone", "warning quorum only 2 of 3 voters are available, so one more failure stops the cluster", "ok lag no available member is far behind",
		}},
		{[]zookeeper.MemberReport{follower, down, down}, []string{
			"warning members n3 is down: gone", "warning members n3 is down: gone",
			"problem quorum n2 reaches only 1 of 3 voters, and knows no leader", "ok lag no available member is far behind",
		}},
		{[]zookeeper.MemberReport{leader, {ID: "o", Observer: true, Behind: 5000}}, []string{
			"warning lag o is 5000 log entries behind", "ok quorum n1 leads, and 1 of 1 voters run", "ok members all members run",
		}},
		{[]zookeeper.MemberReport{leader, {ID: "o", Observer: true, Problem: replica.LittleMemory.Error()}}, []string{
			"warning members o has paused", "problem memory o: little memory: " + sdk.Paused,
			"ok quorum n1 leads, and 1 of 1 voters run", "ok lag no available member is far behind",
		}},
		{[]zookeeper.MemberReport{{ID: "n1"}, {ID: "n2", Problem: "it has no data"}, {ID: "n3", Problem: "it has no data"}}, []string{
			"warning members n2 runs, but it has no data", "warning members n3 runs, but it has no data",
			"problem quorum 2 of 3 voters have no data, so no leader can be elected",
		}},
		{[]zookeeper.MemberReport{leader, {ID: "o", Observer: true, Behind: 5}}, []string{
			"warning members o has no data yet", "ok quorum n1 leads, and 1 of 1 voters run", "ok lag no member is far behind",
		}},
		{[]zookeeper.MemberReport{follower}, []string{"problem quorum this server knows no leader", "ok members all members run", "ok lag no member is far behind"}},
	} {
		var found Findings
		checkMembers(&found, survey.Result{Report: &zookeeper.ClusterReport{Node: "n2", Members: test.members}})
		expect(t, found, test.want...)
	}
	var found Findings
	checkLevel(&found, &zookeeper.ClusterReport{Level: 1, Members: []zookeeper.MemberReport{{Level: 3}, {Level: 2}}})
	expect(t, found, "warning level an upgrade is not confirmed: the cluster has feature level 1, and all members support 2")
	found = nil
	checkLevel(&found, &zookeeper.ClusterReport{Level: 2, Members: []zookeeper.MemberReport{{Level: 3}, {Level: 2}}})
	expect(t, found, "ok level no upgrade is waiting for confirmation")
}

func TestDoctorReportsSettingsThatAreNotInForce(t *testing.T) {
	var found Findings
	checkProbes(&found, []Probe{
		{ID: "n1", Vitals: Vitals{Reload: Reload{Failed: true}}},
		{ID: "n2", Vitals: Vitals{Reload: Reload{NeedRestart: []string{"listen.http"}}}},
	})
	expect(t, found[:2], "warning settings n1: the last reload has failed, and the old settings still apply",
		"warning settings n2: changed settings need a restart: listen.http")
}

func TestDoctorNamesARuleInTrouble(t *testing.T) {
	var found Findings
	checkRules(&found, &Probe{ID: "n1", Vitals: Vitals{Rules: []Rule{
		{Name: "ports", Failing: true, LastFault: "trap"}, {Name: "unique", NearLimit: "a write took 9 of 10 reads of nodes"},
	}}})
	expect(t, found, "warning validators n1: the validator ports has failed in the last hour: trap",
		"warning validators n1: the validator unique has come near a limit in the last hour: a write took 9 of 10 reads of nodes")
}

func TestDoctorProbes(t *testing.T) {
	var found Findings
	checkProbes(&found, []Probe{
		{ID: "n1", ClockOffset: -2 * time.Second, Vitals: Vitals{FileUsage: 0.9, DamagedModule: true}},
		{ID: "n2", ClockOffset: time.Second, Vitals: Vitals{
			Warnings: []string{"little space", "little memory: much data"}, Rules: []Rule{{Name: "ok"}, {Name: "bad", Quarantined: 1, LastFault: "trap"}},
		}},
		{ID: "n3", Error: "refused"},
	})
	expect(t, found, "warning files n1 has 90 % of its file descriptors in use", "warning validators n1: a compiled validator was damaged, and is compiled again",
		"warning disk n2: little space", "warning memory n2: little memory: much data",
		"problem validators n2: the validator bad is quarantined: trap", "warning admin n3 could not be checked: refused",
		"warning clocks the clock of n2 is 3s ahead of that of n1", "ok backup no backup is known yet")
	if found.Worst() != Problem || found[:2].Worst() != Warning || (Findings{}).Worst() != OK {
		t.Error("the worst state is wrong")
	}
}

func TestDoctorCertificates(t *testing.T) {
	now := time.Now()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "n1"}, NotBefore: now, NotAfter: now.Add(40 * 24 * time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, more := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(err, more); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "n1.pem")
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	for days, want := range map[int]string{1: "", 20: "warning certificates k: the certificate of CN=n1 expires in 19 days", 50: "problem certificates k: the certificate of CN=n1 expired on "} {
		var found Findings
		checkCertificate(&found, "k", file, file, now.Add(time.Duration(days)*24*time.Hour+time.Minute))
		got := ""
		if len(found) > 0 {
			got = found[0].State + " " + found[0].Check + " " + found[0].Text
		}
		if !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("after %d days: %q", days, got)
		}
	}
}

func TestDoctorFrontends(t *testing.T) {
	check := func(members ...[]Frontend) (found Findings) {
		var probes []Probe
		for i, frontends := range members {
			probes = append(probes, Probe{ID: "n" + strconv.Itoa(i+1), Vitals: Vitals{Frontends: frontends}})
			checkFrontends(&found, &probes[i], false)
		}
		confirmFrontends(&found, probes)
		return found
	}
	type list = []Frontend
	healthy := Frontend{Name: "nats", State: "running", LastError: "it has crashed long ago"}
	expect(t, check(nil))
	expect(t, check(list{healthy}, list{healthy}), "ok nats changes are published")
	expect(t, check(list{{Name: "nats", State: "crash loop", LastError: "the port is taken"}, {Name: "redis", State: "running"}}),
		"problem nats n1 publishes nothing to NATS (crash loop): the port is taken", "ok frontends all frontends run")
	expect(t, check(list{healthy, {Name: "redis", State: "waiting", LastError: "killed"}}, list{{Name: "nats", State: "running", Warning: "n3 is behind"}}),
		"problem frontends n1: the frontend redis does not serve (waiting): killed", "warning nats n2: n3 is behind")
	expect(t, check(list{{Name: "redis", State: "running", CrashLoop: true, LastError: "killed"}}),
		"problem frontends n1: the frontend redis is in a crash loop: killed")
	expect(t, check(list{{Name: "redis", State: "running", Unconfined: "no Landlock"}}),
		"warning frontends n1: the frontend redis is not confined: no Landlock")
	expect(t, check(list{{Name: "redis", State: "running", Trusted: true}}),
		"ok frontends all frontends run; trusted, and so without a sandbox: redis")
}

func TestStartingFrontendIsNoProblemJustAfterAStart(t *testing.T) {
	now := time.Now()
	check := func(state string, otherStarted time.Time) (found Findings) {
		checkProbes(&found, []Probe{
			{ID: "n1", Vitals: Vitals{Time: now, Started: now.Add(-time.Hour), Frontends: []Frontend{{Name: "nats", State: state, LastError: "why"}}}},
			{ID: "n2", Vitals: Vitals{Time: now, Started: otherStarted}},
			{ID: "n3", Error: "refused"},
		})
		return found[:1]
	}
	expect(t, check("starting", now.Add(-59*time.Second)), "warning nats n1: the frontend nats is still starting: why")
	expect(t, check("starting", now.Add(-time.Minute)), "problem nats n1 publishes nothing to NATS (starting): why")
	expect(t, check("waiting", now), "problem nats n1 publishes nothing to NATS (waiting): why")
}

func TestPublisherWithARevokedTokenNeedsANewOne(t *testing.T) {
	var found Findings
	refused := Frontend{Name: "shop", State: "starting", LastError: "token: /etc/shop.token: " + sdk.ErrWrongLogin.Error()}
	checkFrontends(&found, &Probe{ID: "n1", Vitals: Vitals{Frontends: []Frontend{refused}}}, true)
	if len(found) != 1 || found[0].State != Problem || !strings.HasPrefix(found[0].Help, "put a new token into that file") {
		t.Errorf("got %v", found)
	}
}

func TestShortageThatStopsWritesIsAProblem(t *testing.T) {
	var found Findings
	checkShortages(&found, &Probe{ID: "n1", Vitals: Vitals{Warnings: []string{
		"full: " + sdk.OnlyDeletes, "little memory: " + sdk.OnlyDeletes, "below 512 MiB the cluster accepts only deletes",
	}}})
	expect(t, found, "problem disk n1: full: "+sdk.OnlyDeletes, "problem memory n1: little memory: "+sdk.OnlyDeletes,
		"warning disk n1: below 512 MiB the cluster accepts only deletes")
}

func TestDoctorBackup(t *testing.T) {
	now := time.Now()
	check := func(ages ...time.Duration) (found Findings) {
		probes := []Probe{{ID: "n3", Error: "refused"}, {ID: "new member", Vitals: Vitals{Time: now}}}
		for _, age := range ages {
			probes = append(probes, Probe{Vitals: Vitals{Time: now, LastBackup: now.Add(-age)}})
		}
		checkBackup(&found, probes)
		return found
	}
	expect(t, check(), "ok backup no backup is known yet")
	expect(t, check(100*time.Hour, 5*time.Hour, 200*time.Hour), "ok backup the last backup is 5 hours old")
	expect(t, check(49*time.Hour), "warning backup the last backup is 2 days old")
}

func TestDoctorAccess(t *testing.T) {
	check := func(v Vitals) (found Findings) {
		v.Time = time.Now()
		probes := []Probe{{ID: "n1", Vitals: v}}
		checkAccess(&found, &probes[0])
		confirmAccess(&found, probes)
		return found
	}
	const closed = "ok access anonymous clients on other machines cannot change / or /grove"
	open, exposed := []string{"/", "/grove"}, []string{"listen.zookeeper"}
	expect(t, check(Vitals{Serving: true, Open: open}), closed)
	expect(t, check(Vitals{Serving: true, Exposed: exposed}), closed)
	expect(t, check(Vitals{Exposed: exposed}))
	expect(t, check(Vitals{Serving: true, Open: []string{"/"}}), closed)
	expect(t, check(Vitals{Serving: true, Open: []string{"/grove/validators"}}),
		"warning access /grove is closed, but every client of n1 can change /grove/validators")
	expect(t, check(Vitals{Serving: true, Open: open, Exposed: exposed}),
		"warning access n1 listens beyond loopback (listen.zookeeper), and every client can change / and /grove")
}

func TestAuthorityThatEndsNext(t *testing.T) {
	now := time.Now()
	authority := func(key string, days int) *x509.Certificate {
		return &x509.Certificate{RawSubjectPublicKeyInfo: []byte(key), NotAfter: now.Add(time.Duration(days) * time.Hour * 24)}
	}
	for name, test := range map[string]struct {
		list []*x509.Certificate
		want int
	}{
		"an old and a new key": {[]*x509.Certificate{authority("new", 900), authority("old", 5)}, 1},
		"a renewed one":        {[]*x509.Certificate{authority("same", 5), authority("same", 900)}, 1},
		"one has ended":        {[]*x509.Certificate{authority("old", -5), authority("new", 900)}, 1},
		"all have ended":       {[]*x509.Certificate{authority("a", -5), authority("b", -9)}, 0},
	} {
		if got := Authorities("tls.peer_ca", test.list, now); !got.NotAfter.Equal(test.list[test.want].NotAfter) {
			t.Errorf("%s: %v", name, got.NotAfter)
		}
	}
}

func TestDoctorWarnsOfAnExposedEtcdPort(t *testing.T) {
	const warning = "etcd.listen is beyond loopback, and clients without a certificate can read and write all keys that need no login"
	var found Findings
	checkAccess(&found, &Probe{ID: "n1", Vitals: Vitals{EtcdExposed: true}})
	expect(t, found, "warning access n1: "+warning)
	for _, test := range []struct {
		listen, tls string
		exposed     bool
	}{
		{"", "off", false}, {"127.0.0.2:2379", "off", false}, {"[::1]:2379", "off", false}, {"localhost:2379", "off", false},
		{":2379", "off", true}, {"10.0.0.1:2379", "on", true}, {"grove1:2379", "off", true}, {":2379", "need", false},
	} {
		found = nil
		if checkEtcd(&found, &config.Etcd{Listen: test.listen, TLS: test.tls}, false); (len(found) > 0) != test.exposed {
			t.Errorf("%+v: %v", test, found)
		}
	}
}
