package setup

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
)

// During a rotation, the chart's Secret has these keys beside ca.crt, tls.crt and tls.key.
const (
	stageKey  = "rotation" // the last stage
	newPrefix = "new-"     // before each of the three keys: its value after the rotation
)

var certificateKeys = []string{"ca.crt", "tls.crt", "tls.key"}

// rotateSecret reads the chart's Secret as JSON, and prints it at a stage of the rotation. It keeps the resourceVersion, so
// Kubernetes refuses the result if the Secret has changed meanwhile.
func rotateSecret(input io.Reader, out *cli.Output, stage authority.Stage, now time.Time) error {
	var secret struct {
		APIVersion string            `json:"apiVersion"`
		Kind       string            `json:"kind"`
		Metadata   map[string]any    `json:"metadata"`
		Type       string            `json:"type,omitempty"`
		Data       map[string][]byte `json:"data"`
	}
	if err := json.NewDecoder(input).Decode(&secret); err != nil || secret.Kind != "Secret" {
		return errors.New("init rotate-ca: standard input must have the output of 'kubectl get secret NAME -o json'")
	}
	if annotations, _ := secret.Metadata["annotations"].(map[string]any); annotations["cert-manager.io/certificate-name"] != nil {
		return errors.New("init rotate-ca: cert-manager owns this Secret, and would undo the change")
	}
	if err := rotateFiles(secret.Data, stage, now); err != nil {
		return fmt.Errorf("init rotate-ca: %w", err)
	}
	next := "When all members and clients have this ca.crt, run the stage " + string(stage.Next()) + "."
	if stage == authority.Drop {
		next = "This stage ends the rotation."
	}
	fmt.Fprintf(out.Stderr, "A member has the new files when 'grove whoami' in its pod shows:\n  fingerprint: %s\n%s\n",
		strings.Join(fingerprints(secret.Data["ca.crt"]), ", "), next)
	return out.PrintJSON(secret)
}

// rotateFiles changes the files of the Secret. Each stage gives ca.crt another list of CAs, so that the list tells which
// files a pod has.
func rotateFiles(files map[string][]byte, stage authority.Stage, now time.Time) error {
	present, err := tls.X509KeyPair(files["tls.crt"], files["tls.key"])
	if err != nil || len(fingerprints(files["ca.crt"])) == 0 {
		return errors.New("the Secret needs a valid ca.crt, tls.crt and tls.key")
	}
	last := cmp.Or(authority.Stage(files[stageKey]), authority.Drop)
	if last != authority.Drop {
		_, err := tls.X509KeyPair(files[newPrefix+"tls.crt"], files[newPrefix+"tls.key"])
		if err != nil || last.Next() == "" || !bytes.Contains(files["ca.crt"], files[newPrefix+"ca.crt"]) || len(files[newPrefix+"ca.crt"]) == 0 {
			return fmt.Errorf("the Secret was edited during the rotation: to start again, remove its key %s", stageKey)
		}
	}
	if err := stage.CheckAfter(last); err != nil || stage == last {
		return err
	}
	files[stageKey] = []byte(stage)
	newCA := files[newPrefix+"ca.crt"]
	switch stage {
	case authority.Trust:
		return addNewFiles(files, present.Leaf, now)
	case authority.Issue:
		files["ca.crt"] = slices.Concat(newCA, bytes.ReplaceAll(files["ca.crt"], newCA, nil))
		files["tls.crt"], files["tls.key"] = files[newPrefix+"tls.crt"], files[newPrefix+"tls.key"]
	case authority.Drop:
		files["ca.crt"] = newCA
		delete(files, stageKey)
		for _, key := range certificateKeys {
			delete(files, newPrefix+key)
		}
	}
	return nil
}

// addNewFiles adds a new CA, and a certificate with the names of the present one.
func addNewFiles(files map[string][]byte, present *x509.Certificate, now time.Time) error {
	hosts := slices.Clone(present.DNSNames)
	for _, ip := range present.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	if len(hosts) == 0 {
		return errors.New("tls.crt names no host")
	}
	made, err := newCertificateFiles(hosts, now)
	if err != nil {
		return err
	}
	for key, content := range made {
		files[newPrefix+key] = content
	}
	files["ca.crt"] = slices.Concat(bytes.TrimSpace(files["ca.crt"]), []byte("\n"), made["ca.crt"])
	return nil
}

// fingerprints returns those of the certificates in a PEM text.
func fingerprints(text []byte) (list []string) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if certificate, err := x509.ParseCertificate(block.Bytes); err == nil {
			list = append(list, cli.Fingerprint(certificate))
		}
	}
	return list
}
