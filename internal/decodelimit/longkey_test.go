package decodelimit_test

import (
	"strings"
	"testing"

	"github.com/skiff-k8s/skiff/internal/decodelimit"
)

func TestItemsBelowLongKeys(t *testing.T) {
	long, list := `"`+strings.Repeat("a", 1<<16)+`"`, "["+strings.Repeat("0,", 1<<14)+"0]"
	wantError(t, "below", decodelimit.JSON([]byte(`{`+long+`:{"a":`+list+`}}`), nil), "long keys")
	wantError(t, "beside", decodelimit.JSON([]byte(`{`+long+`:{},"a":`+list+`}`), nil), "")
	wantError(t, "after a long value", decodelimit.JSON([]byte(`[`+long+`,`+list+`]`), nil), "")
	wantError(t, "unbalanced", decodelimit.JSON([]byte(`]],[`), nil), "")
}
