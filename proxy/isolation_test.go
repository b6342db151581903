package proxy

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/tools/record"
)

func (f *fixture) mustSync(t *testing.T) {
	t.Helper()
	if err := f.sync(false); err != nil {
		t.Fatal(err)
	}
}

func TestOversizedServiceIsReportedAndSkipped(t *testing.T) {
	var ips, ranges []string
	for i := range maxSourceEntries {
		ips = append(ips, fmt.Sprintf("10.1.%d.%d", i/256, i%256))
		ranges = append(ranges, ips[i]+"/32")
	}
	for want, change := range map[string]func(*corev1.Service){
		"addresses x endpoints": func(s *corev1.Service) { s.Spec.ExternalIPs = ips[:1000] },
		"source ranges":         func(s *corev1.Service) { s.Spec.LoadBalancerSourceRanges = ranges },
	} {
		f, events := newFixture(t), record.NewFakeRecorder(5)
		f.cfg.Recorder = events
		f.put(t, service1(change), slice1(ips[:1000]...), service1(func(s *corev1.Service) { s.Name = "other" }))
		f.mustSync(t)
		if got := f.backend.applied[0]; len(got["default/web"]) != 0 || len(got["default/other"]) != 1 || len(events.Events) != 1 || !strings.Contains(<-events.Events, want) {
			t.Errorf("%s: want only the other Service, and a warning", want)
		}
	}
}

func TestRejectedServiceIsRetried(t *testing.T) {
	f := newFixture(t)
	f.backend.err = RejectedError{"default/web": errors.New("invalid argument")}
	f.put(t, service1(nil))
	f.mustSync(t)
	f.backend.err = nil
	retry := f.nextRetry()
	f.clock.Step(retryAfter)
	<-retry
	f.mustSync(t)
	if len(f.backend.applied) != 1 || len(f.backend.applied[0]["default/web"]) != 1 || f.nextRetry() != nil {
		t.Errorf("applied %v, rejected %v", f.backend.applied, f.rejected)
	}
}

func TestOddServicesAreNormalized(t *testing.T) {
	svc := service1(func(s *corev1.Service) {
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.2"}, {IP: "::ffff:192.0.2.2"}, {IP: "0.0.0.0"}}
		s.Spec.LoadBalancerSourceRanges = []string{"10.1.0.0/16", " 010.0.0.0/8", "10.0.0.0/9"}
		for i := range 40 {
			s.Spec.Ports = append(s.Spec.Ports, corev1.ServicePort{Name: fmt.Sprint("p", i), Port: int32(100 + i)})
		}
	})
	zero, huge, names := slice1("10.244.0.2"), slice1("10.244.0.3"), slice1("127.0.0.1")
	*zero.Ports[0].Port, *huge.Ports[0].Port, names.AddressType = 0, 1<<16, discoveryv1.AddressTypeFQDN
	p := ports(svc, []*discoveryv1.EndpointSlice{zero, huge, names, slice1("10.244.0.4", "10.244.0.4")}, where{})[0]
	if got, want := fmt.Sprint(p.LoadBalancerIPs, p.Sources, p.Cluster), "[192.0.2.2] [10.0.0.0/8] [10.244.0.4:5353]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestBusyHealthPortIsRetried(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := newFixture(t)
	defer f.health.close()
	f.put(t, service1(func(s *corev1.Service) {
		s.Spec.ExternalTrafficPolicy, s.Spec.HealthCheckNodePort = corev1.ServiceExternalTrafficPolicyLocal, int32(busy.Addr().(*net.TCPAddr).Port)
	}))
	f.mustSync(t)
	if busy.Close(); f.nextRetry() == nil {
		t.Fatal("no retry is scheduled")
	}
	if f.mustSync(t); len(f.health.servers) != 1 {
		t.Error("the port was not opened")
	}
}
