package http

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/grove-coordination/grove/sdk"
)

// TestRoutesAreDescribed: the server answers exactly the addresses and methods that openapi.json has.
func TestRoutesAreDescribed(t *testing.T) {
	var d struct{ Paths map[string]map[string]any }
	if err := json.Unmarshal(description, &d); err != nil {
		t.Fatal(err)
	}
	var described, served []string
	for path, methods := range d.Paths {
		for method := range methods {
			described = append(described, strings.ToUpper(method)+" "+path)
		}
	}
	for _, route := range newRouter(&Config{}, nil, nil, t.Context(), new(sdk.OutageSignal)).routes {
		served = append(served, route.address)
	}
	slices.Sort(described)
	slices.Sort(served)
	if !slices.Equal(described, served) {
		t.Errorf("served are\n%s\nand described are\n%s", strings.Join(served, "\n"), strings.Join(described, "\n"))
	}
}
