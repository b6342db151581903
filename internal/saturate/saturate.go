// Package saturate converts and adds numbers from API objects. A result that does not fit its
// type becomes the nearest value that does, instead of wrapping around.
package saturate

import (
	"math"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Seconds returns n seconds, limited to about 292 years in either direction.
func Seconds(n int64) time.Duration {
	const limit = int64(math.MaxInt64 / time.Second)
	return time.Duration(min(max(n, -limit), limit)) * time.Second
}

// Int32 truncates f. NaN becomes 0.
func Int32(f float64) int32 {
	if math.IsNaN(f) {
		return 0
	}
	return int32(min(max(f, math.MinInt32), math.MaxInt32))
}

// Add32 returns a + b.
func Add32(a, b int32) int32 { return Int32(float64(a) + float64(b)) }

// Scaled resolves a count or a percentage of total. A nil or malformed value is 0.
func Scaled(v *intstr.IntOrString, total int32, roundUp bool) int32 {
	if v == nil {
		return 0
	}
	if v.Type == intstr.Int {
		return v.IntVal
	}
	// ParseInt returns the nearest int64 for a number that is out of range, and otherwise 0.
	percent, _ := strconv.ParseInt(strings.TrimSuffix(v.StrVal, "%"), 10, 64)
	share := float64(percent) * float64(total) / 100
	if roundUp {
		share = math.Ceil(share)
	}
	return Int32(share)
}

// Quantity returns q in units of 10^scale, rounded up.
func Quantity(q resource.Quantity, scale resource.Scale) int64 {
	const limit = math.MaxInt64 - 1<<16 // leaves room for the error of the approximation
	switch f := q.AsApproximateFloat64() / math.Pow10(int(scale)); {
	case q.IsZero():
		return 0
	case f >= limit:
		return math.MaxInt64
	case f <= -limit:
		return math.MinInt64
	}
	return q.ScaledValue(scale)
}
