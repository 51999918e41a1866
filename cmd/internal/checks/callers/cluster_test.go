//go:build slow && linux

package callers

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/grove-coordination/grove/cmd/internal/testcluster"
)

const (
	adminDir   = "grove-cluster/users/admin/"
	memberDir  = "grove-cluster/members/n1/"
	manifest   = "../../../../examples/kubernetes/grove.yaml"
	hangsAfter = 3 * time.Minute
)

// cluster is one member with the usual ports, at a loopback address of its own.
type cluster struct {
	t          *testing.T
	ctx        context.Context
	grove, dir string
	host       string
	env        []string // of the server
}

func newCluster(t *testing.T, grove string) *cluster {
	ctx, cancel := context.WithTimeout(t.Context(), hangsAfter)
	t.Cleanup(cancel)
	host := fmt.Sprintf("127.%d.%d.%d", 1+rand.N(250), rand.N(250), 1+rand.N(250))
	return &cluster{t: t, ctx: ctx, grove: grove, dir: t.TempDir(), host: host}
}

func (c *cluster) must(err error) {
	c.t.Helper()
	if err != nil {
		log, _ := os.ReadFile(filepath.Join(c.dir, "server.log"))
		c.t.Fatalf("%v\n%s", err, log)
	}
}

func (c *cluster) read(name string) string {
	content, err := os.ReadFile(filepath.Join(c.dir, name))
	c.must(err)
	return string(content)
}

func (c *cluster) write(name, text string) {
	file := filepath.Join(c.dir, name)
	c.must(errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)))
}

func (c *cluster) command(line string) *exec.Cmd {
	cmd := exec.CommandContext(c.ctx, c.grove, strings.Fields(line)...)
	cmd.Dir, cmd.Env = c.dir, []string{"HOME=" + c.dir, "PATH=" + os.Getenv("PATH"), "GORACE=" + os.Getenv("GORACE")}
	return cmd
}

func (c *cluster) run(line string) {
	c.t.Helper()
	if out, err := c.command(line).CombinedOutput(); err != nil {
		c.must(fmt.Errorf("grove %s: %w: %s", line, err, out))
	}
}

func (c *cluster) administer(line string) {
	c.t.Helper()
	c.run("--server " + c.host + ":2281 --tls-ca " + adminDir + "ca.pem --user @" + adminDir + "login --retry --timeout 2m " + line)
}

func (c *cluster) serve(config string) {
	log, err := os.Create(filepath.Join(c.dir, "server.log"))
	c.must(err)
	defer log.Close()
	cmd := c.command("serve --data.min_free 80MiB --config " + config)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(cmd.Env, c.env...), log, log
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	process, err := testcluster.StartProcess(cmd)
	c.must(err)
	c.t.Cleanup(func() {
		_ = process.Wait() // the end of the test has interrupted it
		process.Kill()
	})
	c.administer("ls /")
}

// until repeats a request while the member starts a frontend or a stream.
func (c *cluster) until(request func() error) {
	c.t.Helper()
	for err := request(); err != nil; err = request() {
		select {
		case <-time.After(50 * time.Millisecond):
		case <-c.ctx.Done():
			c.must(err)
		}
	}
}

func (c *cluster) fromInit() {
	c.run("init --etcd --members " + c.host)
	c.serve(memberDir + "koanf.yaml")
}

func (c *cluster) withLaterPort() {
	c.run("init --members " + c.host)
	c.write("later.yaml", "etcd.listen: "+c.host+":2379")
	c.run("init configure later.yaml")
	c.serve(memberDir + "koanf.yaml")
}

// fromChart starts a member with the settings and variables of the manifest, which is the chart without values.
func (c *cluster) fromChart() {
	c.run("init --members " + c.host) // for the Secrets, which the chart's job writes
	for name, text := range map[string]string{
		"grove-tls/ca.crt": c.read(memberDir + "ca.pem"), "grove-admin/login": c.read(adminDir + "login"),
		"grove-tls/tls.crt": c.read(memberDir + "member.pem"), "grove-tls/tls.key": c.read(memberDir + "member.pem"),
		"grove-super/login": "super:the-password-of-super",
	} {
		c.write(name, text)
	}
	text, err := os.ReadFile(manifest)
	c.must(err)
	local := strings.NewReplacer("/etc/grove", c.dir+"/grove", "0.0.0.0", c.host).Replace(string(text))
	for objects := yaml.NewDecoder(strings.NewReader(local)); ; {
		var object struct {
			Kind string
			Data map[string]string
			Spec struct {
				Template struct {
					Spec struct {
						Containers []struct {
							Env []struct{ Name, Value string }
						}
					}
				}
			}
		}
		err := objects.Decode(&object)
		if errors.Is(err, io.EOF) {
			break
		}
		c.must(err)
		if settings := object.Data["koanf.yaml"]; settings != "" {
			c.writeWithoutKubernetes("chart.yaml", settings)
		}
		if object.Kind != "StatefulSet" {
			continue
		}
		for _, v := range object.Spec.Template.Spec.Containers[0].Env {
			if strings.Contains(v.Name, "__") && v.Value != "" && !strings.Contains(v.Value, "$(") {
				c.env = append(c.env, v.Name+"="+v.Value)
			}
		}
	}
	c.serve("chart.yaml")
}

func (c *cluster) writeWithoutKubernetes(name, text string) {
	var settings map[string]any
	c.must(yaml.Unmarshal([]byte(text), &settings))
	delete(settings, "kubernetes")
	rest, err := yaml.Marshal(settings)
	c.must(err)
	c.write(name, string(rest))
}
