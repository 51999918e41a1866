// Package crew has what the scenarios share. A scenario starts copies of its own program as
// workers, kills them, and counts what has happened. It ends with a status other than 0 when a count is wrong.
package crew

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/client"
)

// Config connects to the servers that the variable ZK names, with the shortest session that a server gives by default.
func Config() client.Config {
	return client.Config{Servers: strings.Split(cmp.Or(os.Getenv("ZK"), "127.0.0.1:2181"), ","), Timeout: 4 * time.Second}
}

// Begin opens a session, and makes a new node for everything that the scenario writes.
func Begin(ctx context.Context, scenario string) (c *client.Client, path string) {
	log.SetFlags(0)
	log.SetPrefix(scenario + ": ")
	c, err := client.Dial(ctx, Config())
	Check(err)
	path, err = c.CreateParents(ctx, "/scenarios/"+scenario+"-", nil, sdk.ModePersistentSequential, nil)
	Check(err)
	return c, path
}

// Check ends the program if there is an error.
func Check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// Worker is a copy of this program.
type Worker struct{ run *exec.Cmd }

// Start runs this program again, with these arguments.
func Start(args ...string) *Worker {
	program, err := os.Executable()
	Check(err)
	run := exec.Command(program, args...)
	run.Stderr = os.Stderr
	Check(run.Start())
	return &Worker{run}
}

// Kill ends the worker without a warning, as a power cut does.
func (w *Worker) Kill() {
	_ = w.run.Process.Kill() // it may be dead already
	_ = w.run.Wait()
}

// Wait waits until the worker ends, and reports whether it was killed.
func (w *Worker) Wait() (killed bool) {
	err := w.run.Wait()
	exit, died := errors.AsType[*exec.ExitError](err)
	if died && exit.ExitCode() < 0 {
		return true
	}
	Check(err)
	return false
}

// Until asks again and again, for at most a minute, until the answer is yes.
func Until(what string, yes func() bool) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(time.Minute); !yes(); <-tick.C {
		if time.Now().After(end) {
			log.Fatalf("after a minute it is still not so: %s", what)
		}
	}
}

// Count is the number of children of a node; 0 if it does not exist.
func Count(ctx context.Context, c *client.Client, path string) int {
	stat, _, err := c.Exists(ctx, path)
	Check(err)
	return int(stat.NumChildren)
}

// Alone does work while a node shows that a worker does it. If the node is there already, two workers do the same work
// at the same time, which is noted below twice.
func Alone(ctx context.Context, c *client.Client, node, twice string, work func() error) error {
	_, err := c.CreateParents(ctx, node, nil, sdk.ModeEphemeral, nil)
	if errors.Is(err, sdk.CodeNodeExists) {
		_, err = c.CreateParents(ctx, twice+"/n-", []byte(node), sdk.ModePersistentSequential, nil)
	}
	if err != nil {
		return err
	}
	if err := work(); err != nil {
		return err
	}
	return c.Delete(ctx, node, sdk.AnyVersion)
}

// Prove prints what was counted, and ends the program if a count is not the one that the scenario promises.
func Prove(what string, count, want int) {
	if count != want {
		log.Fatalf("FAILED: %s: %d, and not %d", what, count, want)
	}
	fmt.Printf("%s%s: %d\n", log.Prefix(), what, count)
}
