// Package clusterdir writes and changes the folder of 'grove init', which has all files of a secured cluster:
//
//	data.key          with --encrypt: the key of the data, which the operator rotates here
//	authority/        stays with the operator
//	  members.key       certificate and key of the authority for members
//	  clients.key       the same for clients; it is another one, because each certificate of the first can act as a member
//	  rotation          only during a rotation of the CAs: its last stage
//	  members-new.key, clients-new.key   the new CAs of that rotation
//	  members.yaml      the members with their hosts, ports, and more names for their certificates
//	  voters            the current and the earlier voters, for a restore
//	  first-admin.json  the hashes of the first password of the account admin
//	  users             the passwords for ZooKeeper and HTTP; the operator may edit it
//	  nats-users.conf   the users of NATS; the operator may edit it
//	  etcd-clients      the certificates that need no login for etcd's keys; the operator may edit it
//	members/ID/       goes to the member's machine
//	  koanf.yaml        commands change single keys in it, so the edits of the operator stay
//	  data.key          a copy, like any other file that the settings name
//	  member.pem        certificate and key, in one file so that one copy replaces both
//	  ca.pem, clients-ca.pem, first-admin.json, users, nats-users.conf, etcd-clients, voters   derived from authority/
//	users/NAME/       goes to the user
//	  login, nats.login, client.pem   the credentials that the user has
//	  ca.pem, profile.yaml            derived from authority/
//	nightly/, backup/ the operator writes them for the backup jobs; commands update the addresses and ca.pem there
//
// The members' files are the only record of their settings. So a folder needs no conversion, and a
// new member gets what the others really have.
//
// A [Folder] collects changes in memory. It writes only after all of them have succeeded, and replaces each file atomically.
// The file authority/lock keeps a second command out meanwhile. The package starts no goroutine.
package clusterdir
