package main

import (
	"fmt"
	"net/netip"
	"os/exec"
	"strings"
)

const bridge = "pods"

// gateway is the address of the API server, from which also the probes and the clients come.
var gateway = netip.MustParseAddr("10.244.0.1")

func ip(format string, args ...any) error {
	command := fmt.Sprintf(format, args...)
	if out, err := exec.Command("/sbin/ip", strings.Fields(command)...).CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", command, err, out)
	}
	return nil
}

func all(commands ...string) error {
	for _, command := range commands {
		if err := ip("%s", command); err != nil {
			return err
		}
	}
	return nil
}

// connect makes the network namespace of a pod.
func connect(name string, address netip.Addr) error {
	return all(
		"netns add "+name,
		"link add "+name+" type veth peer name eth0 netns "+name,
		"link set "+name+" master "+bridge+" up",
		fmt.Sprintf("-n %s addr add %s/16 dev eth0", name, address),
		"-n "+name+" link set eth0 up",
		"-n "+name+" link set lo up")
}

func disconnect(name string) error { return all("link del "+name, "netns del "+name) }
