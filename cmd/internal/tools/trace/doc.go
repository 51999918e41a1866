// Package trace is a proxy between ZooKeeper clients and a server. It forwards every byte unchanged and prints the
// conversation in words: one line for each frame, with the seconds since the start and the number of the connection.
//
//	0.000000 #1 open from 127.0.0.1:41234
//	0.000210 #1 > connect zxid=0 timeout=10000 session=0 password=16 zeros readOnly=absent
//	0.004410 #1 < connected timeout=10000 session=0x1000003a2b10000 password=16 bytes readOnly=absent
//	0.004702 #1 > exists xid=1 /a watch=true
//
// [wire.Printer] writes the words. It shows no secrets. A request is printed before it is forwarded, so its line precedes
// the line of its reply. The memory for each connection is limited: of a frame longer than the limit, only the beginning
// is kept.
//
// A run has one goroutine that accepts connections, and two goroutines for each connection, one for each direction. Run
// returns when all of them have ended.
package trace
