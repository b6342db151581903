package saturate

import (
	"math"
	"testing"

	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"
)

func TestLimits(t *testing.T) {
	for name, tt := range map[string]struct{ got, want int64 }{
		"seconds":             {int64(Seconds(2)), 2e9},
		"most seconds":        {int64(Seconds(math.MaxInt64)), 9223372036e9},
		"fewest seconds":      {int64(Seconds(math.MinInt64)), -9223372036e9},
		"sum":                 {int64(Add32(math.MaxInt32, 1)), math.MaxInt32},
		"NaN":                 {int64(Int32(math.NaN())), 0},
		"percent up":          {int64(Scaled(new(intstr.FromString("25%")), 10, true)), 3},
		"percent down":        {int64(Scaled(new(intstr.FromString("25%")), 10, false)), 2},
		"huge percent":        {int64(Scaled(new(intstr.FromString("99999999999999999999%")), 10, true)), math.MaxInt32},
		"quantity":            {Quantity(resource.MustParse("1.5"), resource.Milli), 1500},
		"huge in thousandths": {Quantity(resource.MustParse("1E"), resource.Milli), math.MaxInt64},
		"huge exponent":       {Quantity(resource.MustParse("1e1000000"), 0), math.MaxInt64},
	} {
		if tt.got != tt.want {
			t.Errorf("%s: got %d, want %d", name, tt.got, tt.want)
		}
	}
}
