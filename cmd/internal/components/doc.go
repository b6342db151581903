// Package components defines the commands that run one component standalone, with the flags and
// configuration files of its upstream counterpart.
package components
