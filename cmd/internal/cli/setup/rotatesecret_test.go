package setup

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/grove-coordination/grove/cmd/internal/cli"
	"github.com/grove-coordination/grove/cmd/internal/setup/authority"
)

type testSecret struct {
	Kind     string
	Metadata map[string]any
	Data     map[string][]byte
}

func generatedSecret(t *testing.T) testSecret {
	t.Helper()
	files, err := newCertificateFiles([]string{"grove", "*.grove-servers", "192.0.2.1"}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	return testSecret{"Secret", map[string]any{"resourceVersion": "7"}, files}
}

func (s testSecret) at(stage authority.Stage) (next testSecret, err error) {
	var out bytes.Buffer
	text, _ := json.Marshal(s)
	if err := rotateSecret(bytes.NewReader(text), &cli.Output{Stdout: &out, Stderr: io.Discard}, stage, time.Now()); err != nil {
		return next, err
	}
	return next, json.Unmarshal(out.Bytes(), &next)
}

// accepts reports whether a pod with this Secret accepts a pod with another, under all its names.
func (s testSecret) accepts(other testSecret) bool {
	pair, err := tls.X509KeyPair(other.Data["tls.crt"], other.Data["tls.key"])
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(s.Data["ca.crt"])
	for _, host := range []string{"grove", "grove-2.grove-servers", "192.0.2.1"} {
		if err == nil {
			_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host})
		}
	}
	return err == nil
}

func TestPodsOfNeighbouringStagesAcceptEachOther(t *testing.T) {
	first := generatedSecret(t)
	before := first
	for _, stage := range []authority.Stage{authority.Trust, authority.Issue, authority.Drop} {
		if _, err := before.at(stage.Next()); err == nil {
			t.Errorf("%s can be skipped", stage)
		}
		after, err := before.at(stage)
		if err != nil || !before.accepts(after) || !after.accepts(before) {
			t.Fatalf("%s cuts off a pod of the stage before: %v", stage, err)
		}
		if slices.Equal(fingerprints(before.Data["ca.crt"]), fingerprints(after.Data["ca.crt"])) {
			t.Errorf("the fingerprints do not tell whether a pod has reached %s", stage)
		}
		if again, err := after.at(stage); err != nil || !maps.EqualFunc(again.Data, after.Data, bytes.Equal) {
			t.Errorf("repeating %s changes the Secret: %v", stage, err)
		}
		before = after
	}
	if before.accepts(first) || len(before.Data) != len(first.Data) || before.Metadata["resourceVersion"] != "7" {
		t.Errorf("after the rotation, the old CA must be gone: %v, keys %v", before.Metadata, slices.Sorted(maps.Keys(before.Data)))
	}
}

func TestRotationRefusesOtherSecrets(t *testing.T) {
	for want, edit := range map[string]func(*testSecret){
		"standard input must": func(s *testSecret) { s.Kind = "List" },
		"needs a valid":       func(s *testSecret) { s.Data = nil },
		"cert-manager owns": func(s *testSecret) {
			s.Metadata["annotations"] = map[string]any{"cert-manager.io/certificate-name": "grove"}
		},
		"was edited": func(s *testSecret) { s.Data["ca.crt"] = generatedSecret(t).Data["ca.crt"] },
	} {
		secret, err := generatedSecret(t).at(authority.Trust)
		if err != nil {
			t.Fatal(err)
		}
		edit(&secret)
		if _, err := secret.at(authority.Issue); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
