package validators

import "testing"

func TestADeclarationHasWhatItsValidatorReads(t *testing.T) {
	for name, test := range map[string]struct {
		build    func([]byte) (Validator, error)
		settings []byte
	}{
		"immutable": {Immutable, nil}, "monotonic": {Monotonic, nil}, "naming": {Naming, nil}, "owner": {Owner, nil},
		"references": {References, nil}, "size": {Size, []byte("/a 1 1")}, "typed": {Typed, nil},
	} {
		v, err := test.build(test.settings)
		if declared, _ := Declaration(name); err != nil || declared.Reads != v.Reads {
			t.Errorf("%s declares %q, and reads %q: %v", name, declared.Reads, v.Reads, err)
		}
	}
}
