package teams

// The checks that have a name of their own, because Grove still fails them.
const (
	RemovedSpace  Check = "removed space"
	RemovedAuthor Check = "rule's author"
)

// Known lists the checks whose failures the summary shows, and which do not fail a run. The list only becomes shorter.
var Known = []Check{
	RemovedSpace, // issue 63: etcd's earlier revisions show the values of a removed space
}
