// Package control is the one entry point for operators' requests: changing the members, raising the feature level, migrating
// from ZooKeeper, reading a backup, restarting frontends, moving the leader, and ending another client's session.
//
// [Controller.Handle] checks the operator's permission, passes the request to its service, counts it, and writes it to the
// audit log, whether it was carried out or refused. The services (packages reconfig, migrate, backup and frontends) do the
// work, and never see who asked.
//
// On the wire all requests except the last two travel as a reconfig operation of ZooKeeper's protocol, which every
// frontend passes on. [Decode] turns that operation into a typed [Request].
package control
