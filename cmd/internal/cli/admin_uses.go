package cli

import (
	"context"
	"errors"
	"net/http"

	"github.com/grove-coordination/grove/sdk/shared/usage"
)

// Uses returns what the login and its spaces have of their limits.
func (a *AdminClient) Uses(ctx context.Context) (uses []usage.Use, err error) {
	var resp *http.Response
	err = a.Await(ctx, func(address string) (err error) {
		resp, err = a.GetWithLogin(ctx, address, "/uses")
		return err
	})
	if err != nil {
		return nil, err
	}
	err = decodePage(resp, &uses)
	if resp.StatusCode == http.StatusUnauthorized {
		err = errors.New("the list of uses needs a valid login: give --user or --token")
	}
	return uses, err
}
