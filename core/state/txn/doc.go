// Package txn encodes and decodes the records of the replicated log. A record describes one
// transaction: one server proposes it, and every server applies it in the same order.
//
// The package decides nothing about a record and does not apply it. It is pure, and any number of goroutines may call its
// functions.
//
// # Format
//
// The kinds from Raise on belong to feature level 2: they are in the log only after a Raise. Restore belongs to level 3,
// Access and Lapse to level 4, Trim and Claim to level 5, Reserve and Admit to level 6, and Subscribe to level 9.
//
// A record has exactly one encoding, so equal records have equal bytes. Old logs must stay readable: version 1 never
// changes, another layout gets another first byte, and the numbers below are only appended to.
//
//	version   1 byte, 1
//	kind      1 byte, a Kind
//	origin    string
//	Open      request, timeout, password
//	Resume    request, session, timeout, password
//	Write     session, epoch, seq, rules, identities, guards, note, op
//	Expire    session, epoch
//	Sweep     path, a string
//	Announce  clients, a string
//	Discard   rules, guards, path
//	Raise     level
//	Compare   nothing
//	Digest    index, and 8 bytes, big-endian
//	Continue  above
//	Clock     a varint
//	Migrate   place, step (1 byte), from (a string), zxid
//	Import    place, sessions, nodes
//	Follow    place, followed
//	Renew     session, epoch, password
//	Invite    members, as a reconfig has them
//	Hold      timeout
//	Restore   nothing
//	Access    request, identities, bytes
//	Lapse     time, list of id, mzxid and end
//	Trim      a varint
//	Admit     the fields of a Claim, and a varint
//	Claim     session, epoch, identities
//	Reserve   two varints: capacity, ceiling
//	Subscribe request, bytes
//	Publish   clients, a string
//
//	string, bytes       length as uvarint, then the bytes
//	data                0 for nil, else length + 1 as uvarint, then the bytes
//	request, epoch, seq, level, index, place  uvarint
//	timeout, rules, above  varint (zigzag)
//	session             8 bytes, big-endian, because its top byte is seldom zero
//	identities          count, then scheme and id of each as strings
//	guards              count, then of each: kind (1 byte), path, and for node, children, below and lease room a varint
//	note                nothing, or from feature level 9 on a byte 0, message and marker as strings, reverts and backTo as varints
//	op                  kind as varint, then the fields that this kind uses:
//	  create, create2     path, data, acl, mode; createContainer too
//	  createTTL           path, data, acl, mode, ttl
//	  delete, check       path, version
//	  setData             path, data, version
//	  setACL              path, acl, version
//	  sync                path
//	  closeSession        nothing
//	  reconfig            members: joining, leaving, all as strings, version as varint of 64 bits
//	  multi               count, then the ops, of the kinds that sdk.OpKind.InMulti allows
//	  raiseSequence       path, sequence; this kind and those below belong to feature level 3
//	  put                 path, data, acl, mode, lease, mode of the parents
//	  deleteTree          path; checkAbsent and countRevisions too
//	  checkZxid           path, zxid; checkBelow too
//	  grantLease          acl, ttl, lease
//	  renewLease          lease; revokeLease too
//	  checkRevision       path, revisions; setRevision too
//	  keys                path, transaction; this kind and those below belong to feature level 4
//	  createIfNotExists   as create
//	  tryRemove           path, version; checkNotExists too
//	  removeRecursive     path, limit as varint
//	  checkStat           path, version, and the fields of an sdk.Stat in their order, as varints
//	transaction         three counted lists: the comparisons, and the steps of each branch
//	comparison          start, end, field and relation (1 byte each), number as varint, bytes
//	step                kind (1 byte), then a transaction, or 1 byte of flags and the fields of the kind; see keys.go
//	sequence, zxid, lease  varint of 64 bits
//	revisions           created, modified and writes, as varints of 64 bits
//	acl                 count, then of each: perms as varint, scheme and id as strings
//	sessions            count, then of each: session, timeout
//	nodes               count, then of each: path, data, acl; czxid, mzxid, pzxid, ctime, mtime, ttl, version, cversion,
//	                    aversion, owner as varints; 1 for a container, else 0 (1 byte)
//	followed            count, then of each: zxid, time (varints), session, timeout, and a list of ops. An op without a
//	                    version has one at its end
//	mode, version, ttl  varint, ttl of 64 bits and the others of 32
//
// Varints are those of encoding/binary in their shortest form. A longer form is refused.
package txn
