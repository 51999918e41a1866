package tree

import "github.com/grove-coordination/grove/sdk"

// PlantRevisions gives an existing value the revisions that it had in another cluster, or a root its counter. The tree must
// have no image.
func PlantRevisions(t *Tree, path string, r sdk.Revisions) { t.counters.set(t.nodes.find(path), r) }
