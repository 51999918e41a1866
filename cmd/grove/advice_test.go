package main

import (
	"testing"
	"time"
)

const annsLogin = adminProfile + " --user ann:secret"

// Ann fills her space, and the administrator follows the advice in each refusal.
func TestQuotasNameTheLimitAndWhoRaisesIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.startCluster(1, "")
		w.works("space set shop --max-bytes 200"+adminProfile, "")
		w.expect(1, "", "create /shop/a 0123456789"+annsLogin, `refused: quota exceeded: the space shop would have 2\d\d bytes, and the limit is 200; `+
			`delete data, or ask an administrator to run 'grove space set shop --max-bytes SIZE'\n$`)
		w.works("quota list"+annsLogin, `^PATH +NODES +DATA +TOTAL +SPACE\n/shop +1 +- +\d+ of 200 +shop\n$`)
		w.works("quota list --json"+annsLogin, `^\[.*"limit":200},"space":"shop"`)
		w.works("quota list --json --spaces"+annsLogin, `"limit":200},"space":"shop"`)
		w.works("space set shop --max-bytes none"+adminProfile, "")
		w.works("quota list --json"+annsLogin, `^\[\]\n$`)
		w.works("create /shop/a 0123456789"+annsLogin, "")
		for flag, says := range map[string]string{
			"--nodes 1": "2 nodes, and the limit is 1; .* 'grove quota set /shop/a --nodes NUMBER'",
			"--data 11": "12 bytes of data, and the limit is 11; .* --data SIZE",
			"--total 9": `\d+ bytes, and the limit is 9; .* --total SIZE`,
		} {
			w.works("quota set /shop/a "+flag+adminProfile, "")
			w.expect(1, "", "create /shop/a/b xy"+annsLogin, `refused: quota exceeded: the subtree "/shop/a" would have `+says)
			w.works("quota delete /shop/a"+adminProfile, "")
		}

		w.works("create /shop/$(id)"+annsLogin, "")
		w.works("quota set /shop/$(id) --nodes 1"+adminProfile, "")
		w.expect(1, "", "create /shop/$(id)/b"+annsLogin, "'grove quota set PATH --nodes NUMBER'")
		w.works("quota delete /shop/$(id)"+adminProfile, "")

		w.works("quota set /shop --nodes 1"+adminProfile, "")
		w.works("role add shop.app /shop/a:crw"+annsLogin, "")
		w.works("user add shop.app --service --role shop.app --password secret"+annsLogin, "")
		w.expect(1, "", "create /shop/a/b --user shop.app:secret"+adminProfile, `refused: quota exceeded: the subtree has a quota that you may not read; \D*$`)
		w.expect(1, "", "role add app /shop:r"+annsLogin, "an owner manages the roles named shop.NAME")
	})
}

func TestLeavingOwnerIsReported(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.startCluster(1, "")
		w.works("user add bob --no-password --role shop.owner"+adminProfile, "")
		w.works("user revoke bob shop.owner"+adminProfile, "^$")
		w.works("user add shop.web --service"+annsLogin, "")
		w.works("token create shop.web"+annsLogin, "")
		w.works("user remove bob"+adminProfile, "^$")
		w.works("user remove ann"+adminProfile, `no user account owns the space shop now: run 'grove user grant USER shop.owner' .*`+
			`service accounts keep their tokens and passwords: if ann may know any, .* shop.web \(tokens: 1\)\n$`)
	})
}

func TestSwitchBetweenProfiles(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.startCluster(1, "")
		w.works("user add bob --password secret"+adminProfile, "")
		w.works("profile list --json", `^\[\]\n$`)
		login := "login 127.0.0.1 --fingerprint " + w.fingerprint
		w.works(login+" --profile staging --user ann:secret", "^note: the default profile is now staging\n")
		w.works(login+" --profile prod --user bob:secret", "^note: the default profile is now prod; 'grove profile use staging' switches back\n")
		w.works(login+" --profile prod --user bob:secret", "^logged in")
		w.works("profile list", `\nprod +yes +bob +127.0.0.1:2281\nstaging +- +ann `)
		w.expect(1, "", "profile use ../prod", "has saved no profile")
		w.works("profile use staging", "^the default profile is now staging")
		w.works("whoami", `user: +ann`)
		t.Setenv("GROVE_PROFILE", "staging")
		w.works("profile use prod", "^warning: the variable GROVE_PROFILE overrides the profile prod")
	})
}

// The client is at another member than the administrator, and later a third member is down.
func TestTopCountsAtAllMembers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.startCluster(3, "")
		w.keepRunning("watch /shop --server 127.0.0.1:2282" + annsLogin)
		time.Sleep(5 * time.Second)
		top := "top --once --interval 20s --server 127.0.0.1:2281" + adminProfile
		w.works(top, `(?s)counted at n1, n2, n3\n.* n2 +ann\n`)
		w.works(top+" --json", `^{.*"user":"ann","member":"n2".*"members":\["n1","n2","n3"\]`)
		w.works("member upgrade --json"+adminProfile, `^{"level":\d+,"members":{"n1":`)
		w.works(top+" --json --all-members", `^{.*"user":"ann","member":"n2"`)
		w.kill[2]()
		time.Sleep(15 * time.Second)
		w.works(top, `counted at n1, n2\nnot counted at n3: `)
	})
}

// A script of a service account connects for each request, so none of its connections is open at the end of the interval.
func TestTopNamesTheAccountOfShortConnections(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.startCluster(1, "")
		w.works("role add shop.app /shop:r"+annsLogin, "")
		w.works("user add shop.app --service --role shop.app --password secret"+annsLogin, "")
		top := w.keepRunning("top --interval 20s" + adminProfile)
		for range 2 {
			w.works("ls /shop --user shop.app:secret"+adminProfile, "")
		}
		time.Sleep(20 * time.Second)
		top.printed(` n1 +shop\.app\n.* n1 +shop\.app\n`, "^$")
	})
}

// The owner of a space may not read the nodes above it, one of which can be the root of etcd's keys.
func TestOwnerCopiesEscapedNamesBelowAClosedNode(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.startCluster(1, "")
		for _, space := range []string{"etcd", "teams"} {
			path := "/" + space + "/a"
			w.works("create --acl sasl:admin:cdrwa /"+space+adminProfile, "")
			w.works("space add "+space+" "+path+" --owner ann"+adminProfile, "")
			w.expect(1, "", "get /"+space+annsLogin, "")
			w.works("create -p "+path+"/old/100%25 x"+annsLogin, "")
			w.works("cp -r "+path+"/old "+path+"/new"+annsLogin, "2 created")
			w.works("mv "+path+"/new "+path+"/live"+annsLogin, "")
			w.works("get "+path+"/live/100%25"+annsLogin, "^x")
		}
		w.works("cp /teams/a/old/100%25 /etcd/a/100%"+annsLogin+" --allow-new-readers", "encodes no key")
	})
}

func TestCommandsNameTheProtocolOfAWrongPort(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.serve("--data.dir data")
		w.works("create /a --retry", "")
		for _, port := range []string{"4768", "9180"} {
			w.expect(1, "", "ls / --server 127.0.0.1:"+port, "speaks HTTP.* the port of listen.zookeeper")
		}
		w.expect(1, "", "top --once --admin 127.0.0.1:2181", "This port speaks ZooKeeper's protocol")
	})
}

func TestCommandsDoubtASilentPortOfASecureCluster(t *testing.T) {
	simulate(t, func(t *testing.T) {
		w := newWorkstation(t)
		w.startCluster(1, "")
		const advice = "may speak another protocol: the client port is 2181 by default, or 2281 with TLS"
		for _, port := range []string{"4768", "9180", "2888"} {
			w.expect(1, "", "ls /shop --timeout 2s --server 127.0.0.1:"+port, advice)
		}
		w.expect(1, "", "login 127.0.0.1:4768", advice)
		w.expect(1, "", "login 127.0.0.1:9180", advice)
		w.expect(1, "", "login 127.0.0.1:4769", "refused\n$")
	})
}
