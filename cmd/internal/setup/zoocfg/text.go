package zoocfg

import (
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/grove-coordination/grove/sdk/shared/textfile"
)

// readText reads a file that ZooKeeper reads as UTF-8. As in Java, other bytes become U+FFFD, so a comment may have them.
func readText(name string) (string, error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return "", err
	}
	data, _, err = transform.Bytes(unicode.BOMOverride(unicode.UTF8.NewDecoder()), data)
	if err != nil {
		return "", err
	}
	return textfile.Decode(name, data)
}
