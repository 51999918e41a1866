package wasm

import (
	"cmp"
	"fmt"
	"log/slog"
	"runtime"

	"github.com/grove-coordination/grove/sdk"
)

// Config says what modules may use. Zero values mean the defaults named here.
type Config struct {
	Logger   *slog.Logger       // nil: slog.Default()
	CacheDir string             // keeps compiled code between starts; "" for none
	Damaged  interface{ Add() } // counts each damaged file in CacheDir, whose module is compiled again; may be nil

	Fuel        uint64 // of one call, when the module does not say: 10 million
	FuelPerByte uint64 // added to Fuel for each byte of the request and of the nodes read: 5,000; none if Fuel is set
	MaxFuel     uint64 // the most a module may say, and the most that a call gets: 10 billion
	Memory      uint64 // bytes of one instance, when the module does not say: 128 MiB, or MaxMemory if that is less
	MaxMemory   uint64 // the most a module may say: 256 MiB
	MaxModule   int    // bytes of a module's code: 8 MiB
	MaxAnswer   uint32 // bytes of a verdict: 4 KiB
	Instances   int    // of each module: GOMAXPROCS
	TotalMemory uint64 // bytes of all instances together, which one call at a time may exceed: no limit

	// Interpreter runs modules without compiling them to machine code: slower by 25 to 50 times, with the same fuel.
	Interpreter bool
}

const (
	mib      = 1 << 20
	pageSize = 64 << 10

	startFuel   = 1_000_000_000 // for what a module does before its first write: start, _initialize, settings
	maxSettings = mib
	maxCalls    = 100_000  // of one instance
	maxIdle     = 32 * mib // bytes of memory that an instance may keep of what its calls have added
	maxReason   = 512      // bytes

	callRemainders = runtime.GOARCH == "arm64" // see fuel/remainder.go
)

func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Fuel == 0 {
		c.FuelPerByte = cmp.Or(c.FuelPerByte, 5000)
	}
	c.Fuel = cmp.Or(c.Fuel, 10_000_000)
	c.MaxFuel = cmp.Or(c.MaxFuel, 10_000_000_000)
	c.MaxMemory = cmp.Or(c.MaxMemory, 256*mib)
	c.Memory = cmp.Or(c.Memory, min(128*mib, c.MaxMemory))
	c.MaxModule = cmp.Or(c.MaxModule, 8*mib)
	c.MaxAnswer = cmp.Or(c.MaxAnswer, 4<<10)
	c.Instances = cmp.Or(c.Instances, runtime.GOMAXPROCS(0))
	return c
}

// validate refuses a configuration that contradicts itself.
func (c Config) validate() error {
	switch {
	case c.Fuel > c.MaxFuel:
		return fmt.Errorf("wasm: fuel %d is more than the maximum of %d", c.Fuel, c.MaxFuel)
	case c.MaxFuel > 1<<60:
		return fmt.Errorf("wasm: fuel %d is too large a number", c.MaxFuel)
	case c.Memory > c.MaxMemory:
		return fmt.Errorf("wasm: memory of %d bytes is more than the maximum of %d", c.Memory, c.MaxMemory)
	case c.MaxMemory < pageSize || c.MaxMemory > 4<<30:
		return fmt.Errorf("wasm: memory of %d bytes is not between 64 KiB and 4 GiB", c.MaxMemory)
	case c.MaxModule < 0 || c.Instances < 0:
		return fmt.Errorf("wasm: a limit is negative")
	}
	return nil
}

// limits are those of one module.
type limits struct {
	fuel             uint64
	perByte, maxFuel uint64
	readFuel         uint64 // the most that the reads of a call add
	pages            uint32
	answer           uint32
}

// fuelFor returns the fuel of a call with a request of this size.
func (l *limits) fuelFor(size int) uint64 { return l.raised(l.fuel, size) }

// raised returns the fuel of a call that gets so many more bytes.
func (l *limits) raised(fuel uint64, size int) uint64 {
	if l.perByte > 0 && uint64(size) > (l.maxFuel-fuel)/l.perByte {
		return l.maxFuel
	}
	return fuel + l.perByte*uint64(size)
}

// limitsOf takes the module's own where it has them, and refuses what is beyond the maximum.
func (c Config) limitsOf(module *sdk.Module) (limits, error) {
	fuel, memory := cmp.Or(module.Fuel, c.Fuel), cmp.Or(module.Memory, c.Memory)
	switch {
	case len(module.Code) > c.MaxModule:
		return limits{}, fmt.Errorf("it has %d bytes, more than the limit of %d", len(module.Code), c.MaxModule)
	case len(module.Settings) > maxSettings:
		return limits{}, fmt.Errorf("its settings have %d bytes, more than the limit of %d", len(module.Settings), maxSettings)
	case fuel > c.MaxFuel:
		return limits{}, fmt.Errorf("its fuel is %d, more than the limit of %d", fuel, c.MaxFuel)
	case memory > c.MaxMemory:
		return limits{}, fmt.Errorf("its memory has %d bytes, more than the limit of %d", memory, c.MaxMemory)
	}
	l := limits{fuel: fuel, maxFuel: c.MaxFuel, pages: uint32(memory / pageSize), answer: c.MaxAnswer}
	if module.Fuel == 0 {
		l.perByte, l.readFuel = c.FuelPerByte, cmp.Or(module.ReadFuel, c.MaxFuel)
	}
	return l, nil
}
