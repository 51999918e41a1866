package soak

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"
)

// Config says what is run, and for how long. Binary and Dir must be set.
type Config struct {
	Binary string // the server's executable, started with "serve"
	Dir    string // for data and logs of the nodes; made, and left there
	Out    io.Writer

	// Previous is the executable of the last release, "" for none. The nodes begin with it, are upgraded and downgraded one
	// after the other, and then change between the two whenever a fault restarts them.
	Previous string

	// PreviousNodes is how many nodes keep the program Previous for the whole run, while the others keep Binary. Then there
	// is no upgrade and no downgrade.
	PreviousNodes int

	// Faults names the faults to make in place of kill, stop and pause: "all", or names of choosable, each with "@leader",
	// "@follower" or neither. The run lasts longer than Duration if that is needed to make each of them once.
	Faults []string

	// NATS has the nodes join their embedded NATS servers. A durable consumer must then see every change of one node.
	NATS bool

	// Load adds a full write load, of which durable and ordered consumers must receive every acknowledged write. It needs NATS.
	Load bool

	// Whole runs the cluster on the files of "grove init", with a data key and six teams. It implies NATS, and all faults
	// unless Faults names some.
	Whole       bool
	MemoryLimit int64 // with Whole: bytes of each server with its frontends; default 256 MiB
	Crowd       int   // with Whole: further sessions, which must outlive kills and restarts
	WriteRate   int   // writes a second of the whole crowd

	Mirrors        []string // with Whole: programs with a further mirror of the bank; see DESIGN.md
	MirrorFrontend string   // with Whole: the absolute path of a frontend with a further mirror

	RoundTrip time.Duration // that the relay adds between the servers

	Processors float64 // that each server may use with its frontends; 0 for no limit
	GoMaxProcs int     // GOMAXPROCS of the servers; 0 leaves it as it is

	Nodes    int           // default 3
	Writers  int           // clients of each kind; default 4
	Duration time.Duration // default 1m
	Every    time.Duration // from one fault to the next; default 5s
	Seed     uint64        // of the faults; the same seed gives the same kinds in the same order
	Part     bool          // part nodes from each other too, which takes root and network namespaces

	asked []fault // what Faults names; set by Check
}

// Check refuses settings that a run does not support, and makes paths absolute.
func (c *Config) Check() (err error) {
	nodes := cmp.Or(c.Nodes, defaultNodes)
	if err := c.checkWhole(); err != nil {
		return err
	}
	switch {
	case c.Nodes < 0 || c.Nodes > 9:
		return errors.New("--nodes must be from 1 to 9")
	case c.NATS && c.Previous != "":
		return errors.New("--nats cannot be used with --previous: the soak checks the streams of only this release")
	case c.Load && !c.NATS:
		return errors.New("--load needs --nats: it checks what NATS consumers receive")
	case c.Writers < 0 || c.Writers > 64:
		return errors.New("--writers must be from 1 to 64")
	case c.Crowd < 0 || c.Crowd > maxCrowd:
		return fmt.Errorf("--crowd must be from 0 to %d", maxCrowd)
	case c.Crowd > 0 && (!c.Whole || nodes < 3):
		return errors.New("--crowd needs --whole, and 3 nodes or more")
	case c.WriteRate < 0 || c.WriteRate > maxWriteRate:
		return fmt.Errorf("--write-rate must be from 0 to %d", maxWriteRate)
	case c.WriteRate > 0 && c.Crowd == 0:
		return errors.New("--write-rate needs --crowd, whose sessions make the writes")
	case c.Processors != 0 && (math.IsNaN(c.Processors) || c.Processors < 0.1 || c.Processors > maxProcessors):
		return fmt.Errorf("--processors must be from 0.1 to %d", maxProcessors)
	case c.RoundTrip < 0 || c.RoundTrip > 50*time.Millisecond:
		return errors.New("--round-trip must be from 0 to 50ms, which the default election timeout suits")
	case c.GoMaxProcs < 0 || c.GoMaxProcs > maxProcessors:
		return fmt.Errorf("--gomaxprocs must be from 1 to %d", maxProcessors)
	case c.PreviousNodes < 0 || c.PreviousNodes > nodes:
		return fmt.Errorf("--previous-nodes must be from 0 to %d, the number of nodes", nodes)
	case c.PreviousNodes > 0 && c.Previous == "":
		return errors.New("--previous-nodes needs --previous, the program that these nodes run")
	case c.Every < 0 || c.Every > 0 && c.Every < time.Millisecond:
		return errors.New("--every must be at least 1ms")
	}
	if c.asked, err = choose(c.Faults, nodes, c.Whole); err != nil {
		return err
	}
	return c.resolve()
}

// checkWhole refuses what Whole does not support, and sets what it implies.
func (c *Config) checkWhole() error {
	switch {
	case !c.Whole && c.MemoryLimit != 0:
		return errors.New("--memory-limit needs --whole")
	case !c.Whole && (len(c.Mirrors) > 0 || c.MirrorFrontend != ""):
		return errors.New("--mirror and --mirror-frontend need --whole")
	case !c.Whole:
		return nil
	case runtime.GOOS != "linux":
		return errors.New("--whole needs Linux, to measure the memory of the servers")
	case c.Previous != "":
		return errors.New("--whole cannot be used with --previous: the soak sets the clocks of only this release")
	case c.MemoryLimit != 0 && c.MemoryLimit < minMemoryLimit:
		return fmt.Errorf("--memory-limit must be at least %dMiB", minMemoryLimit>>20)
	}
	c.NATS, c.MemoryLimit = true, cmp.Or(c.MemoryLimit, defaultMemoryLimit)
	if len(c.Faults) == 0 {
		c.Faults = []string{"all"}
	}
	return nil
}

const (
	defaultNodes       = 3
	defaultMemoryLimit = 256 << 20
	minMemoryLimit     = 128 << 20
	maxCrowd           = 20_000 // each takes a port of one address
	maxWriteRate       = 1_000_000
	maxProcessors      = 1024
)

// require runs a check of the machine if a fault that was asked for has a need. The error names these faults.
func (c *Config) require(need func(fault) bool, check func() error) error {
	var names []string
	for _, f := range c.asked {
		if need(f) && !slices.Contains(names, f.word()) {
			names = append(names, f.word())
		}
	}
	if len(names) == 0 {
		return nil
	}
	if err := check(); err != nil {
		return fmt.Errorf("this machine cannot make the faults %s: %w", strings.Join(names, ", "), err)
	}
	return nil
}

func (c *Config) applyDefaultsAndValidate() error {
	c.Nodes = cmp.Or(c.Nodes, defaultNodes)
	c.Writers = cmp.Or(c.Writers, 4)
	c.Duration = cmp.Or(c.Duration, time.Minute)
	c.Every = cmp.Or(c.Every, 5*time.Second)
	if c.Out == nil {
		c.Out = io.Discard
	}
	if c.Binary == "" || c.Dir == "" {
		return errors.New("soak: no server to run, or no folder for it")
	}
	return c.Check()
}

// resolve makes the paths independent of the folder in which the nodes run.
func (c *Config) resolve() (err error) {
	if c.Previous != "" {
		if c.Previous, err = exec.LookPath(c.Previous); err != nil {
			return fmt.Errorf("--previous: %w", err)
		}
	}
	for _, path := range []*string{&c.Binary, &c.Previous, &c.Dir} {
		if *path != "" && err == nil {
			*path, err = filepath.Abs(*path)
		}
	}
	return err
}
