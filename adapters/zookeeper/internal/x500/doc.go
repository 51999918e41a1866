// Package x500 formats the subject of a certificate as Java does, because ZooKeeper's ACLs of the scheme x509 contain that
// text.
//
// It does not verify certificates. Package zookeeper calls it for a verified client certificate, and offers it to other
// frontends as Subject.
package x500
