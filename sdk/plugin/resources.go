package plugin

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
)

// resources has the file locks and sockets of a process and its descendants at one step of its start. A second process of
// the same program may fail at that step although the program works.
type resources struct {
	process *process
	rpc     net.Addr        // where the process listens for the host
	unknown bool            // the system does not show the open files
	locked  bool            // a file has an exclusive lock
	sockets map[string]bool // by inode
}

// resources returns what the process holds now.
func (r *running) resources() *resources {
	held := &resources{process: r.process, sockets: map[string]bool{}}
	held.rpc, _ = r.client.Start() // after the handshake, Start only returns the address
	held.unknown = held.add(r.process.ID()) != nil
	return held
}

func (r *resources) add(pid string) error {
	dir := "/proc/" + pid
	files, err := os.ReadDir(dir + "/fd")
	for _, file := range files {
		if inode, ok := linkedSocket(dir + "/fd/" + file.Name()); ok {
			r.sockets[inode] = true
		} else if strings.Contains(readProc(dir+"/fdinfo/"+file.Name()), " WRITE ") {
			r.locked = true
		}
	}
	lists, _ := filepath.Glob(dir + "/task/*/children") // the pattern is valid
	for _, list := range lists {
		for child := range strings.FieldsSeq(readProc(list)) {
			_ = r.add(child) // the child may have exited
		}
	}
	return err
}

// mayConflict reports whether the process still runs, and may have taken a lock or an address that a second process needs.
func (r *resources) mayConflict() bool {
	if r == nil {
		return false
	}
	select {
	case <-r.process.gone:
		return false
	default:
		return r.unknown || r.locked || r.listens()
	}
}

// socketTables describes the files in /proc/net: the columns of a socket's address, state and inode, and a listener's state.
var socketTables = map[string]struct {
	address, state, inode int
	listening             string
}{
	"tcp": {1, 3, 9, "0A"}, "tcp6": {1, 3, 9, "0A"}, "udp": {1, 3, 9, "07"}, "udp6": {1, 3, 9, "07"}, "unix": {7, 3, 6, "00010000"},
}

// listens reports whether a socket listens for clients. It ignores sockets that the process has received from the host.
func (r *resources) listens() bool {
	rpc := fmt.Sprint(r.rpc)
	if tcp, ok := r.rpc.(*net.TCPAddr); ok {
		rpc = fmt.Sprintf(":%04X", tcp.Port)
	}
	for name, table := range socketTables {
		for line := range strings.Lines(readProc("/proc/net/" + name)) {
			row := strings.Fields(line)
			if len(row) <= max(table.address, table.inode) || row[table.state] != table.listening || !r.sockets[row[table.inode]] {
				continue
			}
			private := strings.HasSuffix(row[table.address], rpc) || strings.Contains(line, r.process.dir.path+"/")
			if !private && !hostHasSocket(row[table.inode]) {
				return true
			}
		}
	}
	return false
}

func hostHasSocket(inode string) bool {
	links, _ := filepath.Glob("/proc/self/fd/*") // the pattern is valid
	for _, link := range links {
		if own, ok := linkedSocket(link); ok && own == inode {
			return true
		}
	}
	return false
}

func linkedSocket(link string) (string, bool) {
	target, _ := os.Readlink(link) // the file may have been closed
	return strings.CutPrefix(strings.TrimSuffix(target, "]"), "socket:[")
}

// readProc returns the text of a file, or "" if the file has disappeared.
func readProc(path string) string {
	text, _ := os.ReadFile(path)
	return string(text)
}
