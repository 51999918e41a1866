// Package fuel rewrites a WebAssembly module so that it counts the instructions it executes,
// and traps when its fuel is used up.
//
// The engine, wazero, does not count instructions. A module that never returns would block Go's garbage collector, and with
// it the whole process. So every module is rewritten before it is compiled:
//
//   - Each basic block first subtracts the price of its instructions from a local variable. The local is written to a global
//     before a call and read again after it. It is checked at the entry of every function, at the head of every loop, and
//     before an expensive host function or bulk operation. Between two checks a module can only run forward, through code
//     that was uploaded.
//   - A module gets its fuel in slices of [Slice]. When a slice is used up, a helper function that was added to the module
//     takes the next one from the reserve and executes "memory.grow 0". For this instruction the engine leaves native code,
//     so Go's scheduler and garbage collector can run. When the reserve is used up too, the helper marks it and traps.
//   - memory.fill, memory.copy, memory.init, memory.grow and the same operations on tables pay for their length before they
//     run. One of them cannot be interrupted. It takes at most as long as filling the memory once.
//   - Each function adds the size of its frame to a global while it runs, and traps if the sum exceeds 32 MiB. A frame
//     counts 64 bytes, and 8 for each parameter, local and operand. A long function counts more (depth.go).
//
// The count is exact and is part of the program. So it is the same in the compiling and in the interpreting engine.
//
// # Safety
//
// Every module that Rewrite returns, and that an engine accepts, stays within its fuel. This rests on three things:
//
//   - The module is decoded and encoded again. The engine reads exactly what was checked here, and an unusual encoding
//     cannot have two meanings. Unknown parts are refused.
//   - Every index is compared with the counts of the original module. So the module cannot name the globals, functions,
//     types, locals and labels that were added.
//   - An imported function can only be called directly, where its price is known. It cannot be taken as a value.
//
// The engine validates the types of the result.
//
// # Time to compile
//
// The engine's compiler has no limit and cannot be stopped, and a few KiB of suitable code would keep it busy for hours. So
// the work is estimated before it begins (effort.go). Rewrite refuses a module in which a function has too many blocks and
// branches, or too many live values at them, and a module with more than 50,000 functions or 2,000 function types. A Go
// program that uses encoding/json, regexp, time and text/template reaches a quarter of these limits. On the two processors
// of the benchmarks, the worst module that is accepted takes about ten seconds.
//
// Rewrite is a pure function. The package imports only the standard library.
//
// # Prices
//
//	any instruction                         1
//	block, loop, else, end                  0
//	function entry                          1 for each local
//	call of an imported function            1000
//	memory.grow                             64 and 2048 for each page, at most the limit
//	ref.func                                64
//	memory.fill, memory.copy, memory.init   16 and 1 for each 32 bytes
//	table.fill, table.copy, table.init      16 and 1 for each element
//	table.grow                              64 and 1 for each element
package fuel
