package settings

import (
	"errors"
	"strings"

	"github.com/skiff-k8s/skiff/cluster/internal/config"
)

var (
	RegistryHostCAs = declare(Setting{
		Flag: "registry-host-ca", Field: "registries.caFiles", Example: "registry.example.com=registry-ca.pem",
		Usage:  "CA certificates to trust for one registry or mirror",
		ReadBy: Node, Scope: Cluster,
	}, certificatesByRegistry()).savedIn(func(c *config.Config) *map[string]string { return &registries(c).CAFiles })

	RegistrySkipVerify = declare(Setting{
		Flag: "registry-skip-tls-verify", Field: "registries.skipTLSVerify", Example: "registry.local:5443",
		Usage:  "registries and mirrors whose TLS certificates are not verified (insecure)",
		ReadBy: Node, Scope: Cluster,
	}, listOf(text("host[:port]").checked(checkOneRegistry))).savedIn(func(c *config.Config) *[]string { return &registries(c).SkipTLSVerify })
)

func certificatesByRegistry() kind[map[string]string] {
	k := byRegistry("registry=file", inputFile().checked(checkCertificates))
	k.path = func(item string) (string, string) {
		host, file, _ := strings.Cut(item, "=")
		return host + "=", file
	}
	return k.checked(func(files map[string]string) error {
		for host, file := range files {
			if file == "" {
				return errors.New(host + ": the file name is empty")
			}
			if err := checkOneRegistry(host); err != nil {
				return err
			}
		}
		return nil
	})
}

func checkOneRegistry(host string) error {
	if strings.Contains(host, "*") {
		return errors.New("wildcards are not supported; name each registry")
	}
	return checkRegistry(host)
}
