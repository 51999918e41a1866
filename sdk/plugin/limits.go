package plugin

import "time"

// What one end keeps for the other, and how long it waits. The sizes are bytes of encoded frames.
const (
	packetSize    = 1 << 20  // a packet is sent when it has reached this
	maxPacket     = 4 << 20  // the limit of gRPC and of the socket, in both directions
	maxFrame      = 96 << 20 // a frame larger than a packet is cut; this is what is put together again
	maxQueued     = 2 << 20  // senders wait while more than this is on its way to the stream
	messageWindow = 256 << 10
	submitWindow  = 256 << 10
	feedWindow    = 1 << 20
	maxWindow     = 4 << 20   // what a plugin may ask for
	maxOpen       = 26 << 10  // sessions, feeds, snapshots and requests of one plugin at a time
	maxHeld       = 128 << 20 // submitted by all sessions of one plugin and not taken by the core yet
	batch         = 64        // messages or transactions taken from the core at once
	largeFrame    = 1 << 10   // a frame of this size is encoded only when the queue has room
	frameGoal     = 64 << 10  // a frame of several messages or transactions ends when it has reached this
)

// Open calls of LogIn and AwaitRights cost their frames and loginOverhead each, so about 60,000 fit.
const (
	loginOverhead = 1 << 10
	maxLoginCost  = 64 << 20
)

// Beyond these numbers of open reads of keys, and of open syncs, the next one waits in the plugin.
const (
	maxKeyReads = 256
	maxSyncs    = 1024
	maxKeyWaits = 24 << 10 // calls of GetKeys that wait; the server divides as many among the users
)

// A session gives back its windows in portions of these sizes, so that an operation and its reply need no frames of credit.
// The rest of a window is never held back, so a sender cannot deadlock. A feed gives back each frame: see Usage.Lag.
const (
	messageCredit = messageWindow / 4
	submitCredit  = submitWindow / 4
)

// grpcWindow fixes the size of gRPC's own flow-control windows. Otherwise gRPC measures the connection with a ping after
// nearly every packet, and each ping wakes both processes again.
const grpcWindow = 4 << 20

const (
	startTimeout   = 15 * time.Second // until the handshake; and until the settings are taken
	attachTimeout  = 30 * time.Second // a plugin without a stream exits
	drainTimeout   = 10 * time.Second // until the frontend has closed what it opened
	goodbye        = 2 * time.Second  // for the last words to cross
	healthInterval = 2 * time.Second
	healthTimeout  = 2 * time.Second
	healthMisses   = 3
)
