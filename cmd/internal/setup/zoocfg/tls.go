package zoocfg

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/cmd/internal/access/commonname"
	"github.com/grove-coordination/grove/cmd/internal/setup/imported"
)

var (
	clientKeys    = store{"zookeeper.ssl.keyStore", "server", true}
	clientTrusted = store{"zookeeper.ssl.trustStore", "clients", false}
	peerKeys      = store{"zookeeper.ssl.quorum.keyStore", "node", true}
	peerTrusted   = store{"zookeeper.ssl.quorum.trustStore", "nodes", false}
)

const clientAuth = "zookeeper.ssl.clientAuth"

// listenTLS opens the TLS port if Grove can give it the same protection. Otherwise it leaves the port out, or returns an
// error if there is no other port. Without ssl.clientAuth, ZooKeeper needs certificates of its clients.
func (t *translation) listenTLS(port *address, only bool) error {
	auth, told := t.take(clientAuth)
	t.clientAuth = cmp.Or(strings.ToLower(auth.value), "need")
	if !slices.Contains([]string{"none", "want", "need"}, t.clientAuth) {
		return fmt.Errorf("%s: ssl.clientAuth: %.20q is not none, want or need", auth.where, auth.value)
	}
	t.certificate, t.authorities = t.pem(clientKeys), t.pem(clientTrusted)
	missing := ""
	switch {
	case t.certificate == "":
		missing = "needs the key store of ssl.keyStore.location"
	case t.clientAuth != "none" && t.authorities == "":
		missing = "needs the trust store of ssl.trustStore.location, because clients need certificates"
	default:
		t.secure = true
		t.set("listen.zookeeper_tls", port.String(), port.from)
		return nil
	}
	e, _ := t.get(port.from)
	if only {
		return fmt.Errorf("%s: %s: %s%s", e.where, e.key, missing, t.whyNot(clientKeys, clientTrusted))
	}
	t.note(e, "the port for TLS is left out: it %s", missing)
	t.leaveOut(clientKeys, "there is no port for TLS")
	t.leaveOut(clientTrusted, "there is no port for TLS")
	if told {
		t.note(auth, "left out with the port for TLS")
	}
	return nil
}

// tls is how the server proves itself to clients, and whether they have to. Grove takes PEM files alone.
func (t *translation) tls() error {
	if !t.secure {
		return nil
	}
	t.set("tls.certificate", t.certificate, "ssl.keyStore.location")
	t.set("tls.key", t.certificate, "ssl.keyStore.location")
	if t.authorities != "" {
		t.set("tls.client_ca", t.authorities, "ssl.trustStore.location")
	}
	t.set("tls.client_auth", t.clientAuth, "ssl.clientAuth")
	return nil
}

// peerTLS is how the nodes prove themselves to each other. If Grove cannot do it, the error prevents a translation in which
// anyone could act as a node.
func (t *translation) peerTLS() error {
	encrypted, err := t.yes("sslQuorum", false)
	if err != nil || !encrypted {
		return err
	}
	keys, trusted := t.pem(peerKeys), t.pem(peerTrusted)
	if keys != "" && trusted != "" {
		t.set("tls.peer_certificate", keys, "ssl.quorum.keyStore.location")
		t.set("tls.peer_key", keys, "ssl.quorum.keyStore.location")
		t.set("tls.peer_ca", trusted, "ssl.quorum.trustStore.location")
		t.checkName(keys)
		return nil
	}
	const missing = "needs the stores of ssl.quorum.keyStore.location and ssl.quorum.trustStore.location"
	e, _ := t.get("sslQuorum")
	if t.distributed {
		return fmt.Errorf("%s: sslQuorum: %s%s", e.where, missing, t.whyNot(peerKeys, peerTrusted))
	}
	t.note(e, "left out: it %s", missing)
	t.leaveOut(peerKeys, "there is no TLS between nodes")
	t.leaveOut(peerTrusted, "there is no TLS between nodes")
	return nil
}

// checkName sets tls.peer_common_name if the certificate of this node has its host only in the common name. It notes when
// the certificate does not name the host at all, which ZooKeeper accepts if it is told to.
func (t *translation) checkName(file string) {
	if !t.distributed || t.own().host == "" {
		return
	}
	certificate, err := t.certificateIn(file)
	if err != nil {
		return // the file can be on another machine
	}
	host := t.own().host
	if certificate.VerifyHostname(host) == nil {
		return
	}
	e, _ := t.get(peerKeys.name + ".location")
	said := t.why[e]
	if said != "" {
		said += "; "
	}
	if commonname.VerifyHost(certificate, host) == nil {
		t.set("tls.peer_common_name", true, "ssl.quorum.keyStore.location")
		t.note(e, "%sits certificate has the host only in the common name, which tls.peer_common_name accepts", said)
		return
	}
	t.note(e, "%sthe other nodes will refuse its certificate, which needs %s as a subject alternative name", said, host)
}

// certificateIn is the first certificate of a PEM file, which may still have to be written.
func (t *translation) certificateIn(file string) (*x509.Certificate, error) {
	var text []byte
	if i := slices.IndexFunc(t.out.Files, func(f imported.File) bool { return f.Name == file }); i >= 0 {
		text = t.out.Files[i].Text
	} else if text, _ = os.ReadFile(file); text == nil {
		return nil, os.ErrNotExist
	}
	for {
		block, rest := pem.Decode(text)
		if block == nil {
			return nil, errors.New("no certificate")
		}
		if block.Type == "CERTIFICATE" {
			return x509.ParseCertificate(block.Bytes)
		}
		text = rest
	}
}

// whyNot is what the notes say about stores that cannot be used.
func (t *translation) whyNot(stores ...store) (text string) {
	for _, s := range stores {
		if e, ok := t.get(s.name + ".location"); ok && strings.HasPrefix(t.why[e], "left out") {
			text += "; " + e.where + ": " + strings.TrimPrefix(t.why[e], "left out: ")
		}
	}
	return text
}
