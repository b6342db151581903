package clusterfile

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"
)

type k3sRegistries struct {
	Mirrors map[string]struct {
		Endpoints []string `yaml:"endpoint"`
		Rewrite   opaque   `yaml:"rewrite"`
	} `yaml:"mirrors"`
	Configs map[string]struct {
		Auth k3sAuth `yaml:"auth"`
		TLS  k3sTLS  `yaml:"tls"`
	} `yaml:"configs"`
}

type k3sAuth struct {
	Username      string `yaml:"username"`
	Password      string `yaml:"password"`
	Encoded       string `yaml:"auth"`
	Token         opaque `yaml:"token"`
	IdentityToken opaque `yaml:"identity_token"`
}

type k3sTLS struct {
	CAFile     string `yaml:"ca_file"`
	CertFile   opaque `yaml:"cert_file"`
	KeyFile    opaque `yaml:"key_file"`
	SkipVerify bool   `yaml:"insecure_skip_verify"`
}

// ReadRegistries reads k3s's registries.yaml as a File that has only the registries section.
func ReadRegistries(name string, r io.Reader) (*File, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxSize+1))
	if err != nil {
		return nil, fmt.Errorf("registries file: %w", err)
	}
	d := newDecoder(name)
	root, err := d.parse(data)
	if err != nil {
		return nil, err
	}
	return translate(d, root, (*translation).k3sRegistries)
}

func (t *translation) k3sRegistries(k k3sRegistries) {
	r := &Registries{Mirrors: map[string][]string{}, Auth: map[string]Auth{}}
	caFiles, skipVerify := map[string]Values{}, Values{}
	t.file.Registries = r
	t.set("registries", "mirrors")
	t.set("registries.mirrors", "mirrors")
	for _, field := range []string{"auth", "caFiles", "skipTLSVerify"} {
		t.set("registries."+field, "configs")
	}
	for _, host := range slices.Sorted(maps.Keys(k.Mirrors)) {
		m, origin := k.Mirrors[host], "mirrors."+host
		t.unsupported(m.Rewrite, origin+".rewrite", "to add a prefix, use an endpoint such as https://mirror.example.com/v2/PREFIX")
		for i, endpoint := range m.Endpoints {
			mirror, err := k3sEndpoint(endpoint)
			if err != nil {
				t.reject(fmt.Sprintf("%s.endpoint[%d]", origin, i), "%s", err)
			}
			r.Mirrors[host] = append(r.Mirrors[host], mirror)
		}
	}
	for _, host := range slices.Sorted(maps.Keys(k.Configs)) {
		c, origin := k.Configs[host], "configs."+host
		t.unsupported(host == "*", origin, "name each registry")
		t.unsupported(c.TLS.CertFile, origin+".tls.cert_file", useLogin)
		t.unsupported(c.TLS.KeyFile, origin+".tls.key_file", useLogin)
		login, names := t.k3sLogin(origin+".auth", c.Auth), []string{host}
		if slices.Contains(dockerHub, host) {
			names = dockerHub
		}
		for _, name := range names {
			if login != (Auth{}) {
				r.Auth[name] = login
			}
			if c.TLS.CAFile != "" {
				caFiles[name] = Values{c.TLS.CAFile}
			}
			if c.TLS.SkipVerify {
				skipVerify = append(skipVerify, name)
			}
		}
	}
	t.file.decoder.declared["registries.caFiles"] = reflect.ValueOf(caFiles)
	t.file.decoder.declared["registries.skipTLSVerify"] = reflect.ValueOf(skipVerify)
}

const useLogin = "authenticate with username and password"

// dockerHub lists the names of one registry.
var dockerHub = []string{"docker.io", "index.docker.io", "registry-1.docker.io"}

func (t *translation) k3sLogin(origin string, a k3sAuth) Auth {
	t.unsupported(a.Token, origin+".token", useLogin)
	t.unsupported(a.IdentityToken, origin+".identity_token", useLogin)
	if a.Username != "" || a.Encoded == "" {
		return Auth{a.Username, a.Password}
	}
	text, err := base64.StdEncoding.DecodeString(a.Encoded)
	user, password, ok := strings.Cut(string(text), ":")
	if err != nil || !ok {
		t.reject(origin+".auth", "want USER:PASSWORD in base64")
	}
	return Auth{user, password}
}

// k3sEndpoint converts an endpoint to a mirror URL. An endpoint's scheme is optional and its path
// includes the API's /v2, while a mirror's path is only a repository prefix.
func k3sEndpoint(endpoint string) (string, error) {
	if !strings.Contains(endpoint, "://") {
		endpoint = "//" + endpoint
	}
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" || u.User != nil || u.RawQuery != "" || u.Fragment != "" {
		return "", errors.New("want a URL such as https://mirror.example.com, with any credentials under configs")
	}
	if u.Scheme == "" {
		u.Scheme = "https"
		ip, _ := netip.ParseAddr(u.Hostname()) // invalid for a host name
		if (ip.IsLoopback() || u.Hostname() == "localhost") && u.Port() != "" && u.Port() != "443" {
			u.Scheme = "http"
		}
	}
	api, prefix, _ := strings.Cut(strings.Trim(u.Path, "/"), "/")
	if api != "" && api != "v2" {
		return "", fmt.Errorf("the path %s is not supported (it must start with /v2)", u.Path)
	}
	u.Path = prefix
	return u.String(), nil
}
