//go:build registry

package modulefile

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"
	"oras.land/oras-go/v2/content"
	"oras.land/oras-go/v2/registry/remote"
	"oras.land/oras-go/v2/registry/remote/auth"
)

// startRegistry runs docker-registry on loopback until the test ends. Its user is ops, with the password secret.
func startRegistry(t *testing.T) (host string) {
	folder := t.TempDir()
	hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"users": "ops:" + string(hash) + "\n",
		"config.yaml": fmt.Sprintf("version: 0.1\nhttp: {addr: '127.0.0.1:0'}\nstorage: {filesystem: {rootdirectory: %[1]s/data}}\n"+
			"auth: {htpasswd: {realm: test, path: %[1]s/users}}\n", folder),
	} {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	server := exec.CommandContext(t.Context(), "docker-registry", "serve", filepath.Join(folder, "config.yaml"))
	log, err := server.StderrPipe()
	if err == nil {
		err = server.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // the end of the test has killed it
	listening := regexp.MustCompile(`listening on ([0-9.:]+)`)
	for lines := bufio.NewScanner(log); lines.Scan(); t.Log(lines.Text()) {
		if found := listening.FindStringSubmatch(lines.Text()); found != nil {
			go func() { _, _ = io.Copy(io.Discard, log) }() // until the registry ends
			return found[1]
		}
	}
	t.Fatal("the registry has ended")
	return ""
}

// TestRealRegistry pushes a module to a registry that needs a login, moves its tag, and reads it by its digest.
func TestRealRegistry(t *testing.T) {
	host := startRegistry(t)
	repository, err := remote.NewRepository(host + "/team/rule")
	if err != nil {
		t.Fatal(err)
	}
	repository.PlainHTTP = true
	repository.Client = &auth.Client{Credential: auth.StaticCredential(host, auth.Credential{Username: "ops", Password: "secret"})}
	for _, blob := range []string{"{}", code} {
		if err := repository.Push(t.Context(), content.NewDescriptorFromBytes("", []byte(blob)), strings.NewReader(blob)); err != nil {
			t.Fatal(err)
		}
	}
	first, second := manifestOf(`"mediaType":"application/wasm"`), manifestOf(`"mediaType":"text/plain"`)
	for _, manifest := range []string{first, second} {
		described := content.NewDescriptorFromBytes("application/vnd.oci.image.manifest.v1+json", []byte(manifest))
		if err := repository.PushReference(t.Context(), described, strings.NewReader(manifest), "v1"); err != nil {
			t.Fatal(err)
		}
	}
	address := "oci://" + host + "/team/rule:v1@"
	for _, login := range []string{"", "ops:wrong"} {
		logIn(t, host, login)
		expect(t, address+digestOf(first), "from 'docker login")
	}
	logIn(t, host, "ops:secret")
	expect(t, address+digestOf(first), "")
	expect(t, address+digestOf(second), "must have one layer")
	expect(t, address+digestOf("nothing"), "has no such module")
}
