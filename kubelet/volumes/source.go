package volumes

import (
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// sourceName is the API name of the field that is set in a volume source.
func sourceName[S corev1.VolumeSource | corev1.PersistentVolumeSource](source S) string {
	v := reflect.ValueOf(source)
	for i := range v.NumField() {
		if !v.Field(i).IsZero() {
			name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
			return name
		}
	}
	return "(unknown)"
}
