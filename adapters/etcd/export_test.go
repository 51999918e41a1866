package etcd

import "github.com/grove-coordination/grove/sdk/shared/simtest"

// ListenOn makes the frontend open its port on the network of a test.
func (f *Frontend) ListenOn(network simtest.Network) { f.listen = network.Listen }
