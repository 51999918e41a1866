package data

import (
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// javaFlag names the hidden flag that takes the Java options other than system properties.
const javaFlag = "java-option"

var (
	// javaOption matches the options of Java in variables such as SERVER_JVMFLAGS, except -D.
	javaOption = regexp.MustCompile(`^(-X|-(javaagent|agentlib|agentpath|verbose|ea|da|enableassertions|disableassertions|splash):|` +
		`-(server|client|d32|d64|ea|da|esa|dsa|verbose|enableassertions|disableassertions|enablesystemassertions|disablesystemassertions|showversion)$|` +
		`--(enable-preview|enable-native-access|illegal-access|finalization|sun-misc-unsafe-memory-access)(=|$))`)
	// javaPair matches the options that take a value, which can be the next argument.
	javaPair = regexp.MustCompile(`^(-cp|-classpath|--(class-path|module-path|upgrade-module-path|` +
		`add-modules|add-opens|add-exports|add-reads|patch-module|limit-modules))(=|$)`)
	// severalOptions matches an argument with several options, such as "$SERVER_JVMFLAGS".
	severalOptions = regexp.MustCompile(`^\s*-[DX]\S*\s+(.*\s)?-[DX]|^\s+-[DX]|^\s*-[DX]\S*\s+$`)
)

// RewriteJavaFlags turns the Java options in the arguments of 'grove config import' into values of a flag, because cobra
// would read -Xmx2g as five flags. It also drops an empty "$SERVER_JVMFLAGS". It leaves the arguments of other commands
// unchanged.
func RewriteJavaFlags(root *cobra.Command, args []string) []string {
	cmd, _, err := root.Find(args)
	if err != nil || cmd.Flags().Lookup(javaFlag) == nil {
		return args
	}
	var out []string
	args = splitOptions(args)
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case arg == "--":
			return append(out, args[i:]...)
		case javaOption.MatchString(arg):
			out = append(out, "--"+javaFlag+"="+arg)
		case javaPair.MatchString(arg):
			if !strings.Contains(arg, "=") && i+1 < len(args) {
				i++
				arg += " " + args[i]
			}
			out = append(out, "--"+javaFlag+"="+arg)
		default:
			out = append(out, arg)
		}
	}
	return out
}

// splitOptions splits each argument that contains several Java options at its spaces, and drops empty arguments.
func splitOptions(args []string) (out []string) {
	for _, arg := range args {
		if severalOptions.MatchString(arg) {
			out = slices.Concat(out, strings.Fields(arg))
		} else if arg != "" {
			out = append(out, arg)
		}
	}
	return out
}
