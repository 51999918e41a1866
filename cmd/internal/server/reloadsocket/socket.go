package reloadsocket

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk/shared/sleep"
)

const (
	done       = "ok"
	retryDelay = 100 * time.Millisecond
	startTime  = 10 * time.Second // systemd may ask for a reload as soon as it has started the process
)

// Path returns the socket of the server with a process id, or "" if systemd has given this process no RuntimeDirectory.
func Path(pid int) string {
	dirs := filepath.SplitList(os.Getenv("RUNTIME_DIRECTORY"))
	if len(dirs) == 0 {
		return ""
	}
	return filepath.Join(dirs[0], fmt.Sprintf("reload-%d.sock", pid))
}

// ReadyPath returns the socket for the health check of a container, or "" outside of Grove's image. A variable that
// begins with GROVE_ would be a setting.
func ReadyPath() string { return os.Getenv("READY_GROVE_SOCKET") }

// Listen creates the socket. It returns nil for the path "".
func Listen(path string) (net.Listener, error) {
	if path == "" {
		return nil, nil
	}
	_ = os.Remove(path) // a killed server with the same process id may have left it
	socket, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, 0o600); err != nil { // another unit may have an open RuntimeDirectory
		return nil, errors.Join(err, socket.Close())
	}
	return socket, nil
}

// Serve calls reload for one request after the other. When ctx ends, it closes the socket and returns. An error of reload
// must be one line.
func Serve(ctx context.Context, socket net.Listener, reload func(context.Context) error) {
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	for ctx.Err() == nil {
		conn, err := socket.Accept()
		if err != nil { // for example, the process has no file descriptor left
			sleep.For(ctx, retryDelay)
			continue
		}
		answer := done
		if err := reload(ctx); err != nil {
			answer = err.Error()
		}
		_, _ = fmt.Fprintln(conn, answer) // the client may have gone
		_ = conn.Close()
	}
}

// Ask makes the server at a socket reload. It returns nil when all of the server's configuration is in force.
func Ask(ctx context.Context, path string) error {
	conn, err := net.Dial("unix", path)
	for end := time.Now().Add(startTime); errors.Is(err, fs.ErrNotExist) && ctx.Err() == nil && time.Now().Before(end); {
		sleep.For(ctx, retryDelay)
		conn, err = net.Dial("unix", path)
	}
	if err != nil {
		return fmt.Errorf("the server cannot be asked to reload; restart it: %w", err)
	}
	token, _ := os.ReadFile(TokenPath(path)) // without it, the server does not answer
	_, _ = conn.Write(token)                 // Answer reports a broken connection
	return Answer(ctx, conn)
}

// Answer reads the server's answer from a connection to a socket, and closes the connection. It returns nil for "ok".
func Answer(ctx context.Context, conn net.Conn) error {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	answer, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return fmt.Errorf("the server has not answered; read its log: %w", err)
	}
	if answer = strings.TrimSpace(answer); answer != done {
		return errors.New(answer)
	}
	return nil
}
