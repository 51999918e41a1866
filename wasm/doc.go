// Package wasm runs validators: it makes an [sdk.Validator] from a WebAssembly module.
// Limits of fuel, memory and output hold whatever the module does.
//
// # Loading
//
// An [Engine] compiles modules. Package fuel first adds instructions that count what the module executes, and lowers the
// maximum of its memory to the limit. Before any code of the module runs, its exports and imports are checked against
// package abi. Engine.Load refuses a module that does not compile, lacks an export, imports an unknown function or refuses
// its settings. The error is one line with the reason. A module's declaration is checked when it starts; package admit
// compares it with the rule.
//
// Compiled code is kept in Config.CacheDir between starts: the newest 512 files, two for each module, and at most 512 MiB of
// them. A lost or damaged folder only costs time.
//
// # Calls
//
// Validate returns nil if the module accepts the write, an *[sdk.Rejection] if it refuses it, and a *[Fault] if it failed to
// decide. The rule decides what a fault means for the write. A rejection has the code BADARGUMENTS or NOAUTH, and as reason
// one line of at most 512 bytes of UTF-8.
//
// If the write has a Tree, the module can read nodes with the imports get and children. The caller provides the tree, limits
// how much is read, and makes sure that the data still holds when the write is applied.
//
// A [Validator] has up to Config.Instances instances. An instance judges one write at a time and is used again. It
// is discarded after a fault, and after 100,000 calls. The next call that needs an instance starts one. The start has its
// own fuel, 1,000,000,000 for each step; a plain Go module uses about a million. So a module that burns all of it and then
// traps costs much more than a call may cost, until package admit quarantines it after 16 faults in a row.
//
// Validators can share their instances; see [Engine.LoadInGroup]. Each call still has the fuel and the log of its validator.
//
// All instances of an engine share Config.TotalMemory. When it is full, the engine closes idle instances, and then lets
// calls wait. A module never notices that.
//
// A module must not depend on earlier calls, because any instance may get the next one.
//
// # Sandbox
//
// The module has no files, arguments, environment or sockets. Its clock shows the time of the write, and its random numbers
// come from a constant seed. Its output goes to the log: 20 lines a second, of at most 512 bytes each.
//
// # Goroutines
//
// The package starts no goroutines. All exported methods may be called by several goroutines at once. An Engine must be
// closed after its validators.
package wasm
