package document

import "testing"

func TestOnlyReleasedFormatsHaveReleasedLevels(t *testing.T) {
	released := map[string]int{"": 1, "json": 3, "yaml": 3, "yaml-documents": 6, "toml": 6, "properties": 6, "protobuf": 6}
	for name, want := range released {
		got, err := Format{Name: name}.Level()
		if err != nil || got != want {
			t.Errorf("the format %q has level %d, want %d: %v", name, got, want, err)
		}
	}
	for _, spec := range formats {
		if released[spec.name] == 0 && spec.level <= 6 {
			t.Errorf("the format %q needs a level above 6, because release 0.6.0 cannot read it", spec.name)
		}
	}
}
