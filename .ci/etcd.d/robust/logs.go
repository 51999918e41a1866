package main

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
)

// incident is something that the servers log.
type incident struct{ name, text string }

var incidents = []incident{
	{"elections", "serving clients as the leader"},
	{"installed-snapshots", "Installed remote snapshot"},
	{"reloads", "etcd's clients are disconnected for a moment"},
}

// checkLogs prints how often the servers have logged each incident. It fails if one that a list names has not happened, or
// if a program has crashed: a server starts its frontend again, so the history would not show that.
func checkLogs(members []*member, expected string) error {
	var all []byte
	for _, m := range members {
		log, err := os.ReadFile(m.LogFile())
		if err != nil {
			return err
		}
		if bytes.Contains(log, []byte("panic")) || bytes.Contains(log, []byte("fatal error")) {
			return fmt.Errorf("%s tells of a crash", m.LogFile())
		}
		all = append(all, log...)
	}
	var counts []string
	missing := split(expected)
	for _, i := range incidents {
		count := bytes.Count(all, []byte(i.text))
		counts = append(counts, fmt.Sprint(count, " ", i.name))
		missing = slices.DeleteFunc(missing, func(name string) bool { return name == i.name && count > 0 })
	}
	fmt.Println("the servers have logged", strings.Join(counts, ", "))
	if len(missing) > 0 {
		return fmt.Errorf("the faults have caused no %s", strings.Join(missing, " and no "))
	}
	return nil
}
