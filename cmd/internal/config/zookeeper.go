package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/grove-coordination/grove/adapters/zookeeper"
	"github.com/grove-coordination/grove/cmd/internal/config/parse"
	"github.com/grove-coordination/grove/sdk/shared/wire"
)

// parseFourLetterWords parses a list of the words that the ZooKeeper frontend knows.
func parseFourLetterWords(value any) ([]string, error) {
	words, err := parse.Words(value)
	if err == nil {
		err = zookeeper.CheckWords(words)
	}
	return words, err
}

// parseSchemes parses a list of authentication schemes.
func parseSchemes(value any) ([]string, error) {
	items, err := parse.Words(value)
	for _, item := range items {
		if !slices.Contains(zookeeper.Schemes(), item) {
			return nil, fmt.Errorf("%q is none of %s", item, strings.Join(zookeeper.Schemes(), ", "))
		}
	}
	return items, err
}

// parseFrameSize parses the limit for the size of a request.
func parseFrameSize(value any) (int, error) {
	n, err := parse.Size(value)
	switch {
	case err != nil:
		return 0, err
	case n < 1<<10 || n > wire.HighestFrameLimit:
		return 0, errors.New("must be between 1KiB and 64MiB")
	}
	return int(n), nil
}
