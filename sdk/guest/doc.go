// Package guest is for writing validators in Go. A validator is a main package that registers a function and is compiled to
// a WebAssembly module:
//
//	package main
//
//	func init() {
//		guest.Declare(sdk.Declaration{Name: "short", Version: "1.0.0", Reads: "none", Kinds: []string{"create", "set"}})
//		guest.ValidateEach(func(op *sdk.WriteOp) error {
//			if len(op.Data) > 100 {
//				return guest.Reject("more than 100 bytes")
//			}
//			return nil
//		})
//	}
//
//	func main() {}
//
//	GOOS=wasip1 GOARCH=wasm go build -buildmode=c-shared -o short.wasm .
//
// The function gets the same [sdk.Write] as on the server, so ordinary Go tests can call it on any machine. Outside of a
// module, registering has no effect on the program.
//
// # What the function can read
//
// If the module declares that it reads "old", each operation has the node that it changes. With "tree", the write also has
// the whole tree. Otherwise these fields are nil, unless the rule gives the module more than it declares. If
// something that the validator read has changed when the write is applied, the write is judged again. A rule across
// nodes checks [After], the tree as the whole transaction would leave it.
//
// Settings are bytes. [Lines], [Int] and [Bool] read settings that are lines of a key and a value.
//
// # What the function must not do
//
//   - It must not depend on earlier calls. The server runs several instances of a module and replaces them.
//   - It must not keep parts of a write. They lie in a buffer that is used again: copy them with strings.Clone or
//     bytes.Clone.
//   - It should not allocate much or import large packages. A module runs on one goroutine, one call at a time, and pays
//     fuel for everything, including the garbage collector.
//   - It should not panic, whatever a client writes. A panic ends the call and the instance, and counts as a failure of the
//     module, not as a refusal: on_error of the rule decides about this write, and the client does not learn what is wrong.
//     Read JSON with encoding/json into a struct, and return its error.
//
// The folders c, rust and assemblyscript have the same for other languages. All of them pass the tests of package guesttest.
package guest
