package etcdcfg

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
	"github.com/grove-coordination/grove/cmd/internal/setup/imported"
)

var peerTLSFlags = []string{
	"peer-cert-file", "peer-key-file", "peer-trusted-ca-file", "peer-client-cert-auth", "peer-auto-tls", "peer-client-cert-file",
	"peer-client-key-file", "peer-cert-allowed-cn", "peer-cert-allowed-hostname", "peer-crl-file",
}

// clientTLS sets the TLS of the port for etcd's clients.
func (t *translation) clientTLS(listen endpoint, from *entry) {
	if !listen.tls {
		return
	}
	mode := t.serverTLS(from)
	t.set("etcd.tls", mode, from)
	if e := t.get("client-cert-allowed-cn"); e != nil && mode == "need" {
		t.set("etcd.clients", items(e.value), e)
	}
}

// serverTLS sets the files for a port with TLS, unless another port has set them. It returns need if clients must have a
// certificate, and otherwise on. etcd asks for one as soon as it has trusted-ca-file.
func (t *translation) serverTLS(urls *entry) (mode string) {
	authorities := t.get("trusted-ca-file")
	mode = "on"
	if authorities != nil {
		mode = "need"
	}
	if slices.ContainsFunc(t.out.Settings, func(s imported.Setting) bool { return s.Key == "tls.certificate" }) {
		return mode
	}
	t.certificate(urls)
	switch demanded := t.isTrue("client-cert-auth"); {
	case authorities != nil:
		t.set("tls.client_ca", authorities.value, authorities)
		if !demanded {
			t.note(authorities, "clients need a certificate, as at etcd; unlike there, its common name counts as the user")
		}
	case demanded:
		t.fail(t.get("client-cert-auth").errorf("Grove does not trust the authorities of the system: give -D trusted-ca-file=FILE"))
	}
	t.used[t.get("client-cert-auth")] = true
	return mode
}

// certificate sets the certificate and the key that clients see.
func (t *translation) certificate(urls *entry) {
	certificate, key := t.get("cert-file"), t.get("key-file")
	switch {
	case certificate != nil && key != nil:
		t.set("tls.certificate", certificate.value, certificate)
		t.set("tls.key", key.value, key)
		t.leaveOut("Grove uses cert-file", "auto-tls")
	case t.isTrue("auto-tls"):
		t.newCertificate(t.get("auto-tls"), urls)
	default:
		t.fail(urls.errorf("https needs cert-file and key-file, which a YAML file has in %s", clientSection))
	}
}

// newCertificate makes a certificate that no client trusts, as etcd's auto-tls does.
func (t *translation) newCertificate(auto, urls *entry) {
	if t.PEMBase == "" {
		t.fail(auto.errorf("Grove needs a file with a certificate: with --output, the command makes one"))
		return
	}
	hosts := []string{"localhost"}
	for _, p := range t.endpoints(&entry{}, urls.value) { // choose has noted the same URLs already
		if !p.isWildcard() {
			hosts = append(hosts, p.host)
		}
	}
	now := time.Now()
	signer, err := authority.New("Grove", now)
	if err != nil {
		t.fail(err)
		return
	}
	pair, err := signer.Issue("grove", hosts, now, now.AddDate(1, 0, 0))
	t.fail(err)
	name := t.PEMBase + "-server.pem"
	t.out.Files = append(t.out.Files, imported.File{Name: name, Text: pair})
	t.set("tls.certificate", name, auto)
	t.set("tls.key", name, auto)
	t.note(auto, "%s has a new certificate for one year; only clients that skip the verification accept it", name)
}

// peerTLS sets the TLS between members. If urls is not nil, it has an https URL of a cluster, and missing files are an
// error: without TLS, anyone could act as a member.
func (t *translation) peerTLS(urls *entry) {
	certificate, key, authorities := t.get("peer-cert-file"), t.get("peer-key-file"), t.get("peer-trusted-ca-file")
	switch {
	case certificate != nil && key != nil && authorities != nil:
		t.set("tls.peer_certificate", certificate.value, certificate)
		t.set("tls.peer_key", key.value, key)
		t.set("tls.peer_ca", authorities.value, authorities)
		t.used[t.get("peer-client-cert-auth")] = t.isTrue("peer-client-cert-auth")
	case urls == nil:
		t.leaveOut("a single server needs no TLS between members", peerTLSFlags...)
	default:
		var auto *entry
		if t.isTrue("peer-auto-tls") {
			auto = t.get("peer-auto-tls")
		}
		missing := slices.DeleteFunc([]string{"peer-cert-file", "peer-key-file", "peer-trusted-ca-file"}, func(flag string) bool { return t.get(flag) != nil })
		t.fail(cmp.Or(auto, urls).errorf("Grove's members need certificates of one CA: give %s with -D, "+
			"or do without TLS with -D listen-peer-urls=http://0.0.0.0:%d", strings.Join(missing, ", "), t.members[t.own].peer.port))
	}
}
