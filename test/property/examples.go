package property

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	_ "embed"
	"encoding/base64"
	"encoding/pem"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/skiff-k8s/skiff/api"
)

//go:embed examples.yaml
var examplesText string

// Examples returns valid objects of the given kinds, or of all kinds. Callers must not change them.
func (g *Generator) Examples(kinds ...string) []api.Object {
	return slices.DeleteFunc(slices.Clone(g.examples), func(obj api.Object) bool {
		return len(kinds) > 0 && !slices.Contains(kinds, g.resource(obj).Kind)
	})
}

func (g *Generator) loadExamples() {
	ca, key := g.authority()
	request, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{
		Subject: pkix.Name{CommonName: "system:node:node-0", Organization: []string{"system:nodes"}}}, key)
	g.round.Must(err)
	g.examples = g.Parse(strings.NewReplacer(
		"CSR_DER", base64.StdEncoding.EncodeToString(request),
		"CSR_PEM", base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: request})),
		"CA_PEM", strconv.Quote(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw}))),
	).Replace(examplesText))
	for _, example := range g.examples {
		for _, status := range []bool{false, true} {
			fields, _ := fieldsOf(example, status)
			for _, f := range fields {
				if !f.value.IsZero() {
					key := donorKey{f.value.Type(), f.name}
					g.donors[key] = append(g.donors[key], f.value)
				}
			}
		}
	}
}

// Parse decodes a YAML list of valid objects. Namespaced ones are in the default namespace.
func (g *Generator) Parse(text string) []api.Object {
	var list metav1.List
	g.round.Must(yaml.Unmarshal([]byte(text), &list.Items))
	var objects []api.Object
	var problems []string
	for _, item := range list.Items {
		var head metav1.TypeMeta
		g.round.Must(yaml.Unmarshal(item.Raw, &head))
		res := g.resources[head.GroupVersionKind()]
		if res == nil {
			g.round.Failf("unknown kind in %s", item.Raw)
			continue
		}
		obj := res.New()
		if err := yaml.UnmarshalStrict(item.Raw, obj); err != nil {
			problems = append(problems, res.Kind+": "+err.Error())
			continue
		}
		if res.Namespaced {
			obj.SetNamespace(metav1.NamespaceDefault)
		}
		for _, problem := range g.createErrors(clone(obj)) {
			problems = append(problems, res.Kind+" "+obj.GetName()+": "+problem)
		}
		objects = append(objects, obj)
	}
	if len(problems) > 0 {
		g.round.Failf("invalid examples:\n%s", strings.Join(problems, "\n"))
	}
	return objects
}

// authority returns the same CA in every run.
func (g *Generator) authority() (*x509.Certificate, ed25519.PrivateKey) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign, NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1<<32, 0)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	g.round.Must(err)
	ca, err := x509.ParseCertificate(der)
	g.round.Must(err)
	return ca, key
}
