// Package fields checks that every field of PodSpec and PersistentVolumeSpec has a test that shows
// its effect or its rejection. The table is testdata/fields.txt. When a Kubernetes update adds a
// field, TestEveryFieldHasATest fails until the field has an entry.
package fields
