package sdk

// Stat is what ZooKeeper tells of a znode, field for field (jute record org.apache.zookeeper.data.Stat).
// Times are milliseconds since the Unix epoch. Cversion counts creations and deletions of children.
type Stat struct {
	Czxid          int64
	Mzxid          int64
	Ctime          int64
	Mtime          int64
	Version        int32
	Cversion       int32
	Aversion       int32
	EphemeralOwner int64
	DataLength     int32
	NumChildren    int32
	Pzxid          int64
}

// MaxSequence is the largest number that fits the ten digits in the name of a sequential node.
const MaxSequence = 9_999_999_999

// Attributes are the properties of a node that its Stat does not show.
type Attributes struct {
	Sequence  int64 // the number of the next sequential child; every child that is created counts
	TTL       int64 // the time to live in milliseconds; 0 for none
	Container bool
}
