package patch

import (
	"fmt"
	"strings"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/skiff-k8s/skiff/internal/decodelimit"
)

// Limits of a JSON patch. The first two are upstream's.
const (
	maxOperations   = 10000
	maxCopyBytes    = 3 << 20
	maxPathSegments = 128
)

// The library has no limit per call. This one also covers the patches of admission webhooks and
// policies.
func init() { jsonpatch.AccumulatedCopySizeLimit = maxCopyBytes }

// CheckOperations rejects a JSON patch that is too long or could nest its result too deeply.
func CheckOperations(p jsonpatch.Patch) error {
	if len(p) > maxOperations {
		return apierrors.NewRequestEntityTooLargeError(
			fmt.Sprintf("The allowed maximum operations in a JSON patch is %d, got %d", maxOperations, len(p)))
	}
	deeper := 0
	for _, op := range p {
		path, _ := op.Path() // Apply reports a missing path
		to, from := strings.Count(path, "/"), 0
		if kind := op.Kind(); kind == "move" || kind == "copy" {
			source, _ := op.From()
			from = strings.Count(source, "/")
			deeper += max(to-from, 0)
		}
		if max(to, from) > maxPathSegments {
			return apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("a path in a JSON patch may have at most %d segments", maxPathSegments))
		}
	}
	if deeper > decodelimit.MaxDepth {
		return apierrors.NewRequestEntityTooLargeError(
			fmt.Sprintf("the move and copy operations of a JSON patch may add at most %d levels of nesting in total", decodelimit.MaxDepth))
	}
	return nil
}
