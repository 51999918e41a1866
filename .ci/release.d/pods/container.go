package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
)

// container describes how the only container of a pod runs.
type container struct {
	script string   // runs its arguments with the network, mounts, user and variables of the container
	args   []string // the program and its arguments
}

// newContainer prepares the container of a pod, whose volumes are in folders and whose network namespace is network.
func (n *node) newContainer(pod *core.Pod, folders map[string]string, network string) (*container, error) {
	spec := &pod.Spec.Containers[0]
	image := n.images[spec.Image]
	switch {
	case image == nil:
		return nil, fmt.Errorf("there is no image %s", spec.Image)
	case len(pod.Spec.Containers) > 1 || len(pod.Spec.InitContainers) > 0 || spec.Command != nil || !*spec.SecurityContext.ReadOnlyRootFilesystem:
		return nil, errors.New("the test runs only one container, with the image's command and a read-only root")
	}
	steps := []string{"set -e", "mount --bind -o ro " + words(image.root, image.root)}
	mount := func(options, source, target string) {
		steps = append(steps, "mount "+options+" "+words(source, image.root+target))
	}
	mount("--bind -o ro", filepath.Join(n.folder, "hosts"), "/etc/hosts")
	mount("-t proc", "proc", "/proc")
	mount("--bind", "/dev", "/dev")
	targets := []string{"/proc", "/dev"}
	for _, m := range spec.VolumeMounts {
		mount(map[bool]string{true: "--bind -o ro", false: "--bind"}[m.ReadOnly], folders[m.Name], m.MountPath)
		targets = append(targets, m.MountPath)
	}
	for _, target := range targets {
		if err := os.MkdirAll(image.root+target, 0o755); err != nil {
			return nil, err
		}
	}

	env, expand := environment(pod)
	security := pod.Spec.SecurityContext
	steps = append(steps, fmt.Sprintf(`exec env -i %s %s /usr/sbin/chroot --userspec=%d:%d --groups=%d %s "$@"`,
		words(image.config.Env...), words(env...), *security.RunAsUser, *security.RunAsGroup, *security.FSGroup, words(image.root)))
	c := &container{script: filepath.Join(n.folder, "pods", pod.Name, "exec"), args: slices.Clone(image.config.Entrypoint)}
	for _, arg := range spec.Args {
		c.args = append(c.args, expand(arg))
	}
	text := fmt.Sprintf("#!/bin/sh\nexec /sbin/ip netns exec %s \"$@\"\n", words(network, "/bin/sh", "-c", strings.Join(steps, "\n"), "sh"))
	return c, os.WriteFile(c.script, []byte(text), 0o755)
}

// environment returns the variables of a pod's container, and a function that replaces $(NAME) by their values.
func environment(pod *core.Pod) (env []string, expand func(string) string) {
	var pairs []string
	expand = func(text string) string { return strings.NewReplacer(pairs...).Replace(text) }
	for _, v := range pod.Spec.Containers[0].Env {
		value := expand(v.Value)
		if v.ValueFrom != nil {
			value = field(pod, v.ValueFrom.FieldRef)
		}
		env, pairs = append(env, v.Name+"="+value), append(pairs, "$("+v.Name+")", value)
	}
	return env, expand
}

// words quotes texts for the shell.
func words(texts ...string) string {
	quoted := make([]string, len(texts))
	for i, text := range texts {
		quoted[i] = "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	return strings.Join(quoted, " ")
}
