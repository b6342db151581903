// Command skiff is a whole Kubernetes cluster in one binary.
package main

import "github.com/skiff-k8s/skiff/cmd/internal/cli"

func main() { cli.Main() }
