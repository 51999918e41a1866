package history

import (
	"strings"

	"github.com/grove-coordination/grove/core/state/tree"
	"github.com/grove-coordination/grove/sdk"
)

// A policy counts a small entry as far more than it takes. So an owner that is short of memory pays the tree.Weight of its
// history instead. Otherwise it could exchange small entries for more data than they have freed.

// parentCost is what the node above some entries takes beyond its weight, because it has children.
const parentCost = 64

// WeightOf returns about the memory of an owner's history, with the entries that have lost their policy. It only reads.
func WeightOf(k *Keeper, owner string) int64 { return k.accounts.weights[owner] }

// ownerOf returns the owner of a node below EntriesRoot, and whether that node is a child of EntriesRoot.
func (k *Keeper) ownerOf(path string) (owner string, isParent bool) {
	name, _, deeper := strings.Cut(strings.TrimPrefix(path, EntriesRoot+"/"), "/")
	return k.Owners.OwnerOf(unescaper.Replace(name)), !deeper
}

// weigh adds an effect below EntriesRoot to the weight of its owner, and ignores any other.
func (k *Keeper) weigh(e *tree.Effect) {
	if k.Owners == nil || !strings.HasPrefix(e.Path, EntriesRoot+"/") {
		return
	}
	owner, isParent := k.ownerOf(e.Path)
	added := tree.AddedWeight(e)
	switch {
	case isParent && e.Kind == sdk.Created:
		added += parentCost
	case isParent && e.Kind == sdk.Deleted:
		added -= parentCost
	}
	k.accounts.weights[owner] += added
}

// loadWeight adds a child of EntriesRoot and its entries to the weight of their owner.
func (k *Keeper) loadWeight(t Tree, path string) {
	nodes, ok := t.(*tree.Tree)
	if ok && k.Owners != nil {
		owner, _ := k.ownerOf(path)
		k.accounts.weights[owner] += tree.Weight(nodes, path) + parentCost
	}
}
