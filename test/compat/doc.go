// Package compat tests that the exported Go API, commands and flags of the last release still exist.
// The records in testdata describe that release (RELEASE in the Makefile); make compat-record rewrites
// them after a new one. TestUpgradeFromRelease in test/e2e covers stored data.
package compat
