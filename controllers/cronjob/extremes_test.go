package cronjob

import (
	"errors"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/utils/ptr"

	"github.com/skiff-k8s/skiff/controllers/controllertest"
)

func TestOnlyTheLatestMissedStartIsDue(t *testing.T) {
	now := time.Date(2026, 3, 10, 12, 30, 30, 0, time.UTC)
	for schedule, want := range map[string]string{
		"* * * * *":   "2026-03-10 12:30:00",
		"0,1 0 * * *": "2026-03-10 00:01:00",
		"0 0 29 2 *":  "2024-02-29 00:00:00",
		"0 0 30 2 *":  "0001-01-01 00:00:00",
		"@every 1h":   "2026-03-10 12:30:30",
	} {
		cj := &batchv1.CronJob{Spec: batchv1.CronJobSpec{Schedule: schedule, TimeZone: ptr.To("UTC"), StartingDeadlineSeconds: ptr.To[int64](math.MaxInt64)}}
		s, err := parse(cj)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := due(cj, s, now); got.Format(time.DateTime) != want {
			t.Errorf("%q: got %v, want %s", schedule, got, want)
		}
	}
}

func TestOwnJobIsNotUnexpected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := controllertest.New(t, &batchv1.CronJob{
			ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "c", UID: "c", CreationTimestamp: metav1.Now()},
			Spec:       batchv1.CronJobSpec{Schedule: "* * * * *", ConcurrencyPolicy: batchv1.ReplaceConcurrent},
		})
		var writes atomic.Int32
		e.Client.PrependReactor("update", "cronjobs", func(clienttesting.Action) (bool, runtime.Object, error) {
			return writes.Add(1) <= 3, nil, errors.New("the status lags behind the Job")
		})
		c, err := New(e.Config)
		if err != nil {
			t.Fatal(err)
		}
		e.Start(c)
		e.After(3 * time.Minute)
		if events := strings.Join(e.DrainEvents(), "\n"); strings.Contains(events, "UnexpectedJob") || strings.Count(events, "SuccessfulCreate") != 3 {
			t.Error(events)
		}
	})
}
