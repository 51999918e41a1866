package recipes

import (
	"errors"
	"fmt"
	"io"

	"github.com/grove-coordination/grove/sdk/recipes"
)

const layoutChoices = "curator, curator-latch or kazoo"

var layoutNames = map[recipes.Layout]string{recipes.Curator: "curator", recipes.CuratorLatch: "curator-latch", recipes.Kazoo: "kazoo"}

// layoutFlag is the value of --layout.
type layoutFlag struct{ recipes.Layout }

// String implements pflag.Value.
func (f *layoutFlag) String() string { return layoutNames[f.Layout] }

// Type implements pflag.Value.
func (f *layoutFlag) Type() string { return "NAME" }

// Set implements pflag.Value.
func (f *layoutFlag) Set(text string) error {
	for layout, name := range layoutNames {
		if name == text {
			f.Layout = layout
			return nil
		}
	}
	return errors.New("write " + layoutChoices)
}

// warning returns a function that prints a warning about a contender of another layout.
func (f *layoutFlag) warning(stderr io.Writer) func(*recipes.LayoutError) {
	return func(other *recipes.LayoutError) {
		advice := "use --layout " + layoutNames[other.Layout]
		if other.Layout == f.Layout { // only Curator's read-write lock has other names than the plain lock of its layout
			advice = "use another path"
		}
		fmt.Fprintf(stderr, "grove: warning: %v; %s\n", other, advice)
	}
}
