package sim

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/skiff-k8s/skiff/internal/panics"
)

// scenario drives a cluster in virtual time, within a namespace of its own. Paths that do not
// begin with a slash, such as "pods/a", are relative to that namespace.
type scenario struct {
	*testing.T
	cluster   *Cluster
	namespace string
}

const (
	containers  = `containers: [{name: c, image: i}]`
	workload    = `selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {` + containers + `}}`
	jobTemplate = `template: {spec: {restartPolicy: Never, ` + containers + `}}`
	claimSpec   = `{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}`
)

var resourcePrefixes = map[string]string{
	"statefulsets": "/apis/apps/v1", "deployments": "/apis/apps/v1", "replicasets": "/apis/apps/v1", "controllerrevisions": "/apis/apps/v1",
	"jobs": "/apis/batch/v1", "cronjobs": "/apis/batch/v1",
	"poddisruptionbudgets": "/apis/policy/v1", "endpointslices": "/apis/discovery.k8s.io/v1", "widgets": "/apis/example.com/v1",
}

// runScenarios runs each scenario on one shared cluster. A recovered panic fails the test.
func runScenarios(t *testing.T, nodes int, scenarios map[string]func(scenario)) {
	before, _ := panics.Recovered()
	bubble(t, nodes, func(t *testing.T, c *Cluster) {
		for _, name := range slices.Sorted(maps.Keys(scenarios)) {
			s := scenario{t, c, name}
			s.create("/api/v1/namespaces", `{metadata: {name: %s}}`, name)
			scenarios[name](s)
			s.send("DELETE", "/api/v1/namespaces/"+name, "")
		}
		time.Sleep(10 * time.Second)
	})
	if after, last := panics.Recovered(); after != before {
		t.Error(last)
	}
}

// send makes a request with a YAML body and lets the controllers react to a write.
func (s scenario) send(verb, path, body string) *unstructured.Unstructured {
	s.Helper()
	if name, _, _ := strings.Cut(path, "/"); name != "" {
		path = cmp.Or(resourcePrefixes[name], "/api/v1") + "/namespaces/" + s.namespace + "/" + path
	}
	req := s.cluster.Admin.Discovery().RESTClient().Verb(verb).AbsPath(path).SetHeader("Accept", "application/json")
	if body != "" {
		data, err := yaml.YAMLToJSON([]byte(body))
		if err != nil {
			s.Errorf("%s: %v", body, err)
		}
		req.Body(data).SetHeader("Content-Type", "application/json")
	}
	if verb == "PATCH" {
		req.SetHeader("Content-Type", string(types.MergePatchType))
	}
	u := &unstructured.Unstructured{}
	if data, err := req.DoRaw(s.Context()); err != nil || u.UnmarshalJSON(data) != nil {
		s.Errorf("%s %s: %v: %s", verb, path, err, data)
	}
	if verb != "GET" {
		time.Sleep(2 * time.Second)
	}
	return u
}

func (s scenario) create(path, format string, args ...any) types.UID {
	s.Helper()
	return s.send("POST", path, fmt.Sprintf(format, args...)).GetUID()
}

// values returns a field of an object. Where the field's path crosses a list, it returns one
// value for each element.
func (s scenario) values(path, field string) []string {
	s.Helper()
	return collect(s.send("GET", path, "").Object, strings.Split(field, "."))
}

func collect(value any, field []string) (found []string) {
	switch v := value.(type) {
	case nil:
	case []any:
		for _, item := range v {
			found = append(found, collect(item, field)...)
		}
	case map[string]any:
		found = collect(v[field[0]], field[1:])
	default:
		found = []string{fmt.Sprint(v)}
	}
	return found
}

func (s scenario) want(path, field, want string) {
	s.Helper()
	if got := strings.Join(s.values(path, field), " "); got != want {
		s.Errorf("%s: %s of %s is %q, want %q", s.namespace, field, path, got, want)
	}
}

func (s scenario) wantNames(path, want string) {
	s.Helper()
	s.want(path, "items.metadata.name", want)
}

// wantEvent looks for an event. Events are named by their time, so in virtual time only the
// first of several simultaneous ones about an object is stored.
func (s scenario) wantEvent(reason string) {
	s.Helper()
	if got := s.values("events", "items.reason"); !slices.Contains(got, reason) {
		s.Errorf("%s: events %v, want %s", s.namespace, got, reason)
	}
}
