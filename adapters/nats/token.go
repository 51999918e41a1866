package nats

import (
	"context"
	"fmt"
	"strings"

	"github.com/grove-coordination/grove/adapters/nats/internal/spaces"
	"github.com/grove-coordination/grove/sdk"
	"github.com/grove-coordination/grove/sdk/textfile"
)

// asToken returns a host that shows what the token in Settings.Token may read. It reads the file again for each feed, so
// the publisher continues with the next token when one ends.
func (s Settings) asToken(host sdk.Host) sdk.Host {
	return spaces.As(host, func(ctx context.Context) ([]sdk.Identity, error) {
		text, err := textfile.Read(s.Token)
		if err != nil {
			return nil, fmt.Errorf("token: %w", err)
		}
		who, err := sdk.LogIn(ctx, host, sdk.Credentials{Secret: strings.TrimSpace(text), Frontend: "nats", AccountsOnly: true})
		if err != nil {
			return nil, fmt.Errorf("token: %s: %w", s.Token, err)
		}
		return who, nil
	})
}
