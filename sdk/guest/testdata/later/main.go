// This validator uses the calls of feature level 4. It appends "!" to data that lacks it, and warns with the parameters, the
// node /after, and the names below it. The other files in this folder do the same.
package main

import (
	"bytes"

	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/guest"
)

func init() {
	guest.Validate(func(write *sdk.Write) error {
		for i, op := range write.Ops {
			if !bytes.HasSuffix(op.Data, []byte("!")) {
				write.Fill(i, []byte(string(op.Data)+"!"))
			}
			if params := guest.Params(write, i); params != nil {
				write.Warn(i, string(params.Data))
			}
		}
		if after := guest.After(write); after != nil {
			write.Warn(0, string(after.Get("/after").Data))
			for _, name := range after.Children("/after") {
				write.Warn(0, name)
			}
		}
		return nil
	})
}

func main() {}
