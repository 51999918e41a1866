package native

import (
	"cmp"
	"fmt"

	"github.com/grove-coordination/grove/core/admit/native/document"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/validators"
	"github.com/grove-coordination/grove/sdk/validators/schema"
)

// filler fills in the defaults of a schema.
type filler struct {
	defaults *schema.Defaults
	parse    func(data []byte) (any, error)
	fuel     uint64 // for one write
}

// LoadWithDefaults is Load for a rule with a schema, whose validator also fills in the schema's defaults.
func LoadWithDefaults(r Rule) (sdk.Validator, error) {
	loaded, err := Load(r)
	if err != nil {
		return nil, err
	}
	v := loaded.(*validator)
	f := &filler{parse: document.Parser(r.Format), fuel: cmp.Or(r.Fuel, schema.DefaultFuel)}
	if f.defaults, err = v.schema.Defaults(); err != nil {
		return nil, fmt.Errorf("defaults: %w", err)
	}
	judge := v.judge
	v.judge = func(write *sdk.Write) (uint64, error) {
		if write.Filling {
			return f.fill(write)
		}
		return judge(write)
	}
	return v, nil
}

// fill gives each operation the defaults that it lacks. It leaves data that it cannot parse to the schema, which refuses it.
func (f *filler) fill(write *sdk.Write) (fuel uint64, err error) {
	at, grown := -1, 0
	err = validators.Each(func(op *sdk.WriteOp) string {
		at++
		value, err := f.parse(op.Data)
		if err != nil {
			return ""
		}
		added, cost, err := f.defaults.Fill(value, f.fuel-fuel)
		if fuel += cost; err == nil && added {
			var data []byte
			if data, err = document.Extend(op.Data, value); err == nil {
				write.Fill(at, data)
				grown += len(data) - len(op.Data)
			}
		}
		switch {
		case err != nil:
			return op.Path + ": " + err.Error()
		case grown > MaxGrowth:
			return op.Path + ": " + TooMuchGrowth
		}
		return ""
	})(write)
	return fuel, err
}

// MaxGrowth is how many bytes the defaults may add to one write, and TooMuchGrowth the reason for a write that needs more.
const (
	MaxGrowth     = 1 << 20
	TooMuchGrowth = "the defaults would add more than 1 MiB to the write"
)
