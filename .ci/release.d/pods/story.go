package main

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

func (c *cluster) story(ctx context.Context) error {
	begun := time.Now()
	for i := range c.pods {
		if err := c.begin(ctx, i); err != nil {
			return err
		}
		if i > 0 {
			if err := c.resolve(i - 1); err != nil { // each name resolves only when the next pod has started
				return err
			}
		}
	}
	if err := c.resolve(len(c.pods) - 1); err != nil {
		return err
	}
	if err := c.awaitAll(ctx); err != nil {
		return fmt.Errorf("the new cluster: %w", err)
	}
	fmt.Printf("a new cluster is ready after %.1f s\n", time.Since(begun).Seconds())

	stop := make(chan struct{})
	written := make(chan int)
	go func() { written <- c.write(ctx, stop) }()
	begun = time.Now()
	for i := len(c.pods) - 1; i >= 0; i-- {
		if err := c.replace(ctx, i, syscall.SIGTERM); err != nil {
			return fmt.Errorf("replace %s: %w", c.pods[i].name, err)
		}
	}
	fmt.Printf("all pods were replaced in %.1f s\n", time.Since(begun).Seconds())
	if err := c.replace(ctx, 0, syscall.SIGKILL); err != nil {
		return fmt.Errorf("after %s was killed: %w", c.pods[0].name, err)
	}
	close(stop)
	count := <-written
	stored, err := c.grove(ctx, "ls", "/written")
	if err != nil {
		return err
	}
	if lines := strings.Count(stored, "\n"); count == 0 || lines < count {
		return fmt.Errorf("the servers acknowledged %d writes, and have %d nodes", count, lines)
	}
	fmt.Printf("the servers acknowledged %d writes meanwhile, and have all of them\n", count)
	return nil
}

// replace ends a pod and starts it again, with its data and another address.
func (c *cluster) replace(ctx context.Context, i int, signal syscall.Signal) error {
	c.end(i, signal)
	if err := c.begin(ctx, i); err != nil {
		return err
	}
	if err := c.resolve(i); err != nil {
		return err
	}
	return c.awaitAll(ctx)
}

// awaitAll waits until every pod is ready. None may have been killed for its health.
func (c *cluster) awaitAll(ctx context.Context) error {
	for i, h := range c.health {
		if err := h.await(ctx, c.pods[i].ended); err != nil {
			return fmt.Errorf("%s is not ready: %w", c.pods[i].name, err)
		}
	}
	for i, h := range c.health {
		if h.wasKilled() {
			return fmt.Errorf("the startup or liveness probe of %s failed so often that Kubernetes kills it", c.pods[i].name)
		}
	}
	return nil
}

// write creates nodes until stop is closed, and counts those that were acknowledged.
func (c *cluster) write(ctx context.Context, stop <-chan struct{}) (count int) {
	for i := 0; ; i++ {
		select {
		case <-stop:
			return count
		case <-ctx.Done():
			return count
		default:
		}
		if _, err := c.grove(ctx, "create", "-p", fmt.Sprintf("/written/n%06d", i), "x"); err == nil {
			count++
		}
	}
}

// grove runs the program of the image against the pods that have names.
func (c *cluster) grove(ctx context.Context, args ...string) (string, error) {
	var servers []string
	c.mu.Lock()
	for _, address := range c.known {
		servers = append(servers, address.String()+":2181")
	}
	c.mu.Unlock()
	program := filepath.Join(c.pods[0].root(), "usr/bin/grove")
	out, err := exec.CommandContext(ctx, program, append([]string{"--server", strings.Join(servers, ","), "--timeout", "3s"}, args...)...).Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("grove %s: %s", args[0], failed.Stderr)
	}
	return string(out), err
}

// extract writes the files of an image.
func extract(image io.ReadCloser, folder string) error {
	defer func() { _ = image.Close() }()
	for r := tar.NewReader(image); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		path := filepath.Join(folder, filepath.Clean("/"+header.Name))
		if header.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o755)
		} else {
			err = writeFile(path, r)
		}
		if err == nil {
			err = os.Chown(path, header.Uid, header.Gid)
		}
		if err == nil {
			err = os.Chmod(path, header.FileInfo().Mode())
		}
		if err != nil {
			return err
		}
	}
}

func writeFile(path string, from io.Reader) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	out, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, from)
	return errors.Join(err, out.Close())
}
