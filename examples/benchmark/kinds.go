package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// Each system starts with its default settings, with these changes: free ports on loopback, no limit of connections from one
// address, no admin server in ZooKeeper, and a quota of 8 GiB in etcd. By default all of them sync a write to the disk
// before they acknowledge it.

// These extra kinds show what Grove's NATS publisher costs, and what a validator costs.
const (
	withoutNATS   = "grove-no-nats"
	withValidator = "grove-validator"
)

// groves returns Grove as it is shipped, with the HTTP API and the embedded NATS server, and with these further flags.
func groves(program string, flags ...string) kind {
	return kind{name: "grove", program: program, speaks: jute{program}, rivals: []string{os.Args[0], rivalsCommand, "grove"},
		snapshotFiles: "data/snapshots/*",
		version:       func() string { return groveVersion(output(program, "version")) },
		settle:        func(ctx context.Context, all []*server) error { return awaitPublisher(ctx, program, all) },
		command: func(s *server, all []*server) (*exec.Cmd, error) {
			var members []string
			for _, other := range all {
				members = append(members, fmt.Sprintf("n%d=%s", other.number, other.peer))
			}
			args := []string{"serve", fmt.Sprint("--node.id=n", s.number), "--data.dir=" + filepath.Join(s.dir, "data"),
				"--cluster.members=" + strings.Join(members, ","), "--listen.peer=" + s.peer, "--listen.zookeeper=" + s.client,
				"--listen.admin=" + s.second, "--listen.http=" + s.http, "--nats.listen=" + s.nats, "--zookeeper.max_per_address=0"}
			return exec.Command(program, append(args, flags...)...), nil
		}}
}

func grovesWithoutNATS(program string) kind {
	k := groves(program, "--nats.enabled=false")
	k.name, k.extra, k.settle = withoutNATS, true, nil
	return k
}

// grovesWithValidator returns Grove with a rule that checks the size of all data that the loads write. Module is the file
// built from examples/validators/size.
func grovesWithValidator(program, module string) kind {
	k := groves(program)
	k.name, k.extra = withValidator, true
	k.prepare = func(ctx context.Context, s *server) error {
		settings := filepath.Join(s.dir, "limits.txt")
		if err := os.WriteFile(settings, []byte("/** 4096\n"), 0o600); err != nil {
			return err
		}
		grove := func(args ...string) ([]byte, error) {
			return exec.CommandContext(ctx, program, append(args, "--server="+s.client)...).CombinedOutput()
		}
		if out, err := grove("validator", "install", "size", "--module="+module, "--path=/grove-bench-*/**", "--settings="+settings); err != nil {
			return fmt.Errorf("install the validator of --validator: %w: %s", err, out)
		}
		if out, err := grove("bench", "set", "--size=5000", "--keys=1", "--count=1"); err == nil {
			return fmt.Errorf("the validator does not check the writes of the loads: %s", out)
		}
		return nil
	}
	return k
}

// groveVersion shortens the output of `grove version`. A development build may have no number.
func groveVersion(text string) string {
	words := strings.Fields(text)
	if len(words) < 3 {
		return text
	}
	name := "Grove"
	if release := strings.TrimPrefix(words[1], "v"); versionNumber.FindString(release) == release {
		name += " " + release
	}
	_, compiler, _ := strings.Cut(text, " go")
	return name + " built with Go " + versionIn(compiler)
}

// zookeepers starts the server of the class path jars, with the garbage collector and the heap that Java chooses. classes
// is the class path of Rivals.java.
func zookeepers(grove, jars, classes string) kind {
	var rivals []string
	if classes != "" {
		rivals = []string{"java", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", classes, "Rivals"}
	}
	return kind{name: "zookeeper", speaks: jute{grove}, rivals: rivals, snapshotFiles: "version-2/snapshot.*",
		version: func() string {
			return "ZooKeeper " + versionIn(output("java", "-cp", jars, "org.apache.zookeeper.version.VersionInfoMain")) +
				" on Java " + versionIn(output("java", "--version"))
		},
		command: func(s *server, all []*server) (*exec.Cmd, error) {
			file, err := zooCfg(s, all)
			return zooCommand(jars, file), err
		}}
}

// zooCommand returns the command that starts ZooKeeper with a configuration file.
func zooCommand(jars, file string) *exec.Cmd {
	return exec.Command("java", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-Dzookeeper.jmx.log4j.disable=true",
		"-cp", jars, "org.apache.zookeeper.server.quorum.QuorumPeerMain", file)
}

// zooCfg writes ZooKeeper's sample configuration.
func zooCfg(s *server, all []*server) (name string, err error) {
	host, port, err := net.SplitHostPort(s.client)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	fmt.Fprintf(&text, "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=%s\nclientPort=%s\nclientPortAddress=%s\n", s.dir, port, host)
	fmt.Fprint(&text, "maxClientCnxns=0\nadmin.enableServer=false\n4lw.commands.whitelist=srvr\n")
	for _, other := range all {
		_, election, _ := net.SplitHostPort(other.second)
		if len(all) > 1 {
			fmt.Fprintf(&text, "server.%d=%s:%s\n", other.number, other.peer, election)
		}
	}
	if err := os.WriteFile(filepath.Join(s.dir, "myid"), fmt.Append(nil, s.number), 0o600); err != nil {
		return "", err
	}
	name = filepath.Join(s.dir, "zoo.cfg")
	return name, os.WriteFile(name, []byte(text.String()), 0o600)
}

func etcds(program string) kind {
	return kind{name: "etcd", speaks: newEtcd(), rivals: []string{os.Args[0], rivalsCommand, "etcd"},
		snapshotFiles: "data/member/snap/*.snap",
		version:       func() string { return "etcd " + versionIn(output(program, "--version")) },
		command: func(s *server, all []*server) (*exec.Cmd, error) {
			var members []string
			for _, other := range all {
				members = append(members, fmt.Sprintf("n%d=http://%s", other.number, other.peer))
			}
			return exec.Command(program, fmt.Sprint("--name=n", s.number), "--data-dir="+filepath.Join(s.dir, "data"),
				"--listen-client-urls=http://"+s.client, "--advertise-client-urls=http://"+s.client,
				"--listen-peer-urls=http://"+s.peer, "--initial-advertise-peer-urls=http://"+s.peer,
				"--initial-cluster="+strings.Join(members, ","), "--quota-backend-bytes=8589934592", "--log-level=error"), nil
		}}
}

// output is what a program prints, or why it does not.
func output(name string, args ...string) string {
	out, err := exec.Command(name, args...).Output()
	if err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(out))
}
