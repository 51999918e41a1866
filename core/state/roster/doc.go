// Package roster keeps the list of the cluster's members that clients see: the members that
// the log names, and the address for clients that each member announces.
//
// The [Roster] is part of the replicated state. The node /zookeeper/config has its text in the format of ZooKeeper's dynamic
// configuration, so that ZooKeeper clients find the servers there:
//
//	server.1=10.0.0.1:2888:3888:participant;10.0.0.1:2181
//	server.2=10.0.0.2:2888:3888:observer;10.0.0.2:2181
//	name.1=n1
//	name.2=n2
//	version=1a
//
// ZooKeeper has two ports between servers, and Grove has one. The second port in the text is the first plus 1000, and no
// server listens on it: Java clients refuse a line in which both are equal. A second port or an address for clients that a
// reconfiguration gives is shown as given until the member announces its own address for clients. A member that a
// reconfiguration has made a voter, and that has no vote yet, is shown as a participant. Ids are names in Grove and
// numbers in ZooKeeper. So each member gets the number with which its name ends (number.go), and a reconfiguration can use
// either. The version is the zxid of the change, in hexadecimal.
//
// From feature level 9 on, the text has the announced addresses only while at least one member asks to publish them.
//
// The package is pure: it has no goroutine, no clock and no lock, and no input or output except in Save and Load.
//
// [Roster.Save] writes version 2, with big-endian integers:
//
//	4        magic "GROS"
//	4        version, 2
//	4        number of members that follow, sorted by id
//	         of each: id, address, address for clients, second port (each 4 bytes of length and the text), 1 byte of flags:
//	         1 for an observer, 2 if the member has announced its address for clients, 4 if it waits for its vote (from
//	         feature level 2 on), 8 if it asks to publish the addresses (from level 9 on)
//
// [Load] also reads version 1, which has no second port, and in which every address for clients was announced by its member.
package roster
