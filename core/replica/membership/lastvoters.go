package membership

import (
	"os"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/core/replica/cluster"
	"github.com/grove-coordination/grove/core/replica/disk"
)

// A node notes the voters of its cluster in Config.VotersFile, which survives the loss of its data. The file never chooses a
// cluster. It only keeps an empty node from founding a second cluster, and a restore from using outdated settings.

// votersText returns the content of Config.VotersFile, in the syntax of cluster.members.
func votersText(voters ...cluster.Member) string {
	var list []string
	for _, m := range voters {
		list = append(list, m.ID+"="+m.Addr)
	}
	return "# The server notes the voters of its cluster here.\n" + strings.Join(list, ",") + "\n"
}

// hadOtherVoters reports whether Config.VotersFile names another node.
func (l *local) hadOtherVoters() bool {
	text, err := os.ReadFile(l.VotersFile)
	return err == nil && string(text) != votersText(l.Self)
}

// noteVoters keeps Config.VotersFile current. A node that has always been alone writes no file. Only the leader notes a
// single voter, because a node that copies the log also passes the first list of its cluster.
func (w *leaderWatch) noteVoters() {
	voters := slices.DeleteFunc(w.members(), func(m cluster.Member) bool { return m.Observer })
	text := votersText(voters...)
	if text == w.noted || len(voters) < 2 && (!w.IsLeader() || !w.hadOtherVoters()) {
		return
	}
	w.noted = text
	if (w.VotersFile == "" || disk.WriteFile(w.VotersFile, text) != nil) && len(w.Members) == 1 && len(w.Join) == 0 && len(voters) > 1 {
		w.log.Warn("the settings name only this member, and it cannot note the others in a file, so it could start a second cluster "+
			"if it lost its data: copy its current koanf.yaml from grove-cluster, or set cluster.join", "file", w.VotersFile)
	}
}
