package message

// Visibility says which nodes' data NATS clients may read.
type Visibility int

// The values of Visibility.
const (
	ShowPublic Visibility = iota // the data of nodes that every client may read
	ShowAll                      // all data
	ShowNone                     // no data, because the Grove server requires a login
)

// Shows reports whether NATS clients may read the data of a node. Public says whether every client may read the node.
func (v Visibility) Shows(public bool) bool { return v == ShowAll || v == ShowPublic && public }
