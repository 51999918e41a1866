package wasmtest

import (
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/shared/abi"
)

// Declared returns a validator with a declaration. It accepts all settings and all writes.
func Declared(declaration sdk.Declaration) Module {
	const address = 2 << 16 // behind the buffer for requests
	record := abi.AppendDeclaration(nil, &declaration)
	size := int32(len(record))
	module := Guest(I64(0))
	module.Pages += uint32(size>>16) + 1
	module.Segments = [][]byte{record}
	memoryInit := Code(I32(address), I32(0), I32(size), 0xfc, 8, 0, 0)
	module.Funcs = append(module.Funcs,
		Func{Export: abi.ExportDeclare, Sig: ":I", Body: Code(memoryInit, I64(int64(abi.Place(address, uint32(size)))))},
		Func{Export: abi.ExportConfigure, Sig: "ii:I", Body: I64(0)})
	return module
}
