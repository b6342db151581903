package patch

import (
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
)

// maxMergedItems is the longest list that a strategic merge patch may merge. Merging takes
// quadratic time and cannot be canceled, so all lists of a patch share the square of this number.
const maxMergedItems = 5000

func checkMergeCost(original, patch map[string]any, obj runtime.Object) error {
	meta, err := strategicpatch.NewPatchMetaFromStruct(obj)
	if err != nil {
		return err
	}
	budget := mergeBudget(maxMergedItems * maxMergedItems)
	if budget.object(original, patch, meta, &growth{}); budget < 0 {
		return apierrors.NewRequestEntityTooLargeError(fmt.Sprintf(
			"a strategic merge patch may merge lists of up to %d items; use server-side apply, a JSON patch or an update", maxMergedItems))
	}
	return nil
}

// growth counts the items that a patch adds to each list. A patch can repeat a merge key, and so
// merge into the same nested list many times.
type growth struct {
	added    int
	children map[string]*growth
}

func (g *growth) child(name string) *growth {
	if g.children == nil {
		g.children = map[string]*growth{}
	}
	if g.children[name] == nil {
		g.children[name] = &growth{}
	}
	return g.children[name]
}

type mergeBudget int64

// object charges for the lists below an object. Malformed parts are left for the merge to report.
func (b *mergeBudget) object(original, patch map[string]any, meta strategicpatch.LookupPatchMeta, g *growth) {
	charges := map[string]int{}
	for key, value := range patch {
		switch value := value.(type) {
		case map[string]any:
			if inner, _, err := meta.LookupPatchMetadataForStruct(key); err == nil {
				old, _ := original[key].(map[string]any)
				b.object(old, value, inner, g.child(key))
			}
		case []any:
			_, name, directive := strings.Cut(key, "/") // $setElementOrder or $deleteFromPrimitiveList
			if !directive {
				name = key
			}
			old, _ := original[name].([]any)
			if directive || b.list(old, value, meta, name, g.child(name)) {
				items, _ := patch[name].([]any)
				charges[name] = max(charges[name], len(value), len(items), len(old)+g.child(name).added)
			}
		}
	}
	for _, n := range charges {
		*b -= mergeBudget(n) * mergeBudget(n)
	}
}

// list charges for the lists below a list's items, and reports whether the list itself is merged.
func (b *mergeBudget) list(original, patch []any, parent strategicpatch.LookupPatchMeta, name string, g *growth) bool {
	meta, strategy, err := parent.LookupPatchMetadataForSlice(name)
	if err != nil || !slices.Contains(strategy.GetPatchStrategies(), "merge") {
		return false
	}
	g.added += len(patch)
	mergeKey := strategy.GetPatchMergeKey()
	byKey := map[string]map[string]any{}
	for _, item := range slices.Backward(original) { // the first of equal keys is merged into
		if item, ok := item.(map[string]any); ok {
			byKey[fmt.Sprint(item[mergeKey])] = item
		}
	}
	for _, item := range patch {
		if item, ok := item.(map[string]any); ok && *b >= 0 {
			key := fmt.Sprint(item[mergeKey])
			b.object(byKey[key], item, meta, g.child(key))
		}
	}
	return true
}
