package memlimit

import (
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
)

// noLimit is the smallest number by which a control group of version 1 says that it has no limit.
const noLimit = 1 << 60

// system reads the limits that Linux sets. On other systems the files do not exist, and it finds none.
type system struct {
	root   fs.FS
	groups []group // that of the process, and those above it as far as they are mounted
}

// group is the folder of a control group.
type group struct {
	dir string
	v1  bool
}

// newSystem finds the control groups of the process in the file system whose root is given.
func newSystem(root fs.FS) system {
	s := system{root: root}
	mounts := s.read("proc/self/mountinfo")
	for line := range strings.Lines(s.read("proc/self/cgroup")) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3) // number, controllers, path
		if len(fields) == 3 && (fields[1] == "" || hasMemory(fields[1])) {
			s.groups = append(s.groups, mounted(mounts, fields[2], fields[1] != "")...)
		}
	}
	return s
}

func hasMemory(list string) bool { return slices.Contains(strings.Split(list, ","), "memory") }

// unescape undoes the escapes of mountinfo.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace

// mounted returns the folders of the group with a name, and of its parents. A container often has only its own group
// mounted.
func mounted(mountinfo, name string, v1 bool) (groups []group) {
	for line := range strings.Lines(mountinfo) {
		before, after, _ := strings.Cut(line, " - ")
		mount, kind := strings.Fields(before), strings.Fields(after) // id, parent, device, root, folder; type, source, options
		if len(mount) < 5 || len(kind) < 3 || v1 && (kind[0] != "cgroup" || !hasMemory(kind[2])) || !v1 && kind[0] != "cgroup2" {
			continue
		}
		below, ok := strings.CutPrefix(name+"/", strings.TrimSuffix(unescape(mount[3]), "/")+"/")
		if !ok || strings.HasPrefix(below, "../") {
			continue
		}
		for below = path.Clean("/" + below); ; below = path.Dir(below) {
			groups = append(groups, group{strings.TrimPrefix(path.Join(unescape(mount[4]), below), "/"), v1})
			if below == "/" {
				return groups
			}
		}
	}
	return nil
}

// bounds returns the limits of the control groups and of the machine, and what other processes use of each. The page cache
// does not count, because the kernel frees it. Files in memory (tmpfs) do.
func (s system) bounds() (bounds []bound) {
	own := field(s.read("proc/self/status"), "RssAnon:") << 10
	for _, g := range s.groups {
		if limit, used := s.group(g); limit > 0 {
			bounds = append(bounds, bound{source: sourceGroup, limit: limit, others: max(used-own, 0)})
		}
	}
	machine := s.read("proc/meminfo")
	if total := field(machine, "MemTotal:") << 10; total > 0 {
		b := bound{source: sourceMachine, limit: total}
		if available := field(machine, "MemAvailable:") << 10; available > 0 {
			b.others = max(total-available-own, 0)
		}
		bounds = append(bounds, b)
	}
	return bounds
}

// group returns the limit of a control group, 0 for none, and what its processes use.
func (s system) group(g group) (limit, used int64) {
	number := func(file string) int64 {
		n, _ := strconv.ParseInt(strings.TrimSpace(s.read(path.Join(g.dir, file))), 10, 64) // "max" and no file give 0
		return n
	}
	if g.v1 {
		stat := s.read(path.Join(g.dir, "memory.stat"))
		limit = smallest(number("memory.limit_in_bytes"), field(stat, "hierarchical_memory_limit")) // of hidden parents too
		return limit, field(stat, "total_rss") + field(stat, "total_shmem")
	}
	if limit = smallest(number("memory.max"), number("memory.high")); limit == 0 { // above memory.high the kernel stalls the process
		return 0, 0
	}
	stat := s.read(path.Join(g.dir, "memory.stat"))
	return limit, field(stat, "anon") + field(stat, "shmem")
}

// smallest returns the smallest of the limits that are set, or 0.
func smallest(limits ...int64) (least int64) {
	for _, limit := range limits {
		if limit > 0 && limit < noLimit && (least == 0 || limit < least) {
			least = limit
		}
	}
	return least
}

// read returns the text of a file, or "" if it cannot be read.
func (s system) read(name string) string {
	text, _ := fs.ReadFile(s.root, name)
	return string(text)
}

// field returns the number behind the word with which a line begins, or 0.
func field(text, word string) int64 {
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, word) {
			continue
		}
		if fields := strings.Fields(line); len(fields) >= 2 && fields[0] == word {
			n, _ := strconv.ParseInt(fields[1], 10, 64) // what is no number gives 0
			return n
		}
	}
	return 0
}
