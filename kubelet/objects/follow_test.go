package objects

import (
	"context"
	"log/slog"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/skiff-k8s/skiff/kubelet/internal/fakeapi"
)

func TestFollowStopsWhileTheAPIIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		Follow(ctx, slog.New(slog.DiscardHandler), Source{
			List:  func(context.Context, metav1.ListOptions) (runtime.Object, error) { return nil, syscall.ECONNREFUSED },
			Watch: func(context.Context, metav1.ListOptions) (watch.Interface, error) { return nil, syscall.ECONNREFUSED },
		}, &corev1.Pod{}, Feed[*corev1.Pod]{})
		if deadline, _ := ctx.Deadline(); time.Since(deadline) != 0 {
			t.Errorf("returned %v of simulated time after cancellation", time.Since(deadline))
		}
	})
}

func TestFollowListsAgainAfterAPanic(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := fakeapi.New()
	api := client.CoreV1().Pods("ns")
	var listed []int
	Follow(ctx, slog.New(slog.DiscardHandler), Source{
		Client: client, Watch: api.Watch,
		List: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return api.List(ctx, o) },
	}, &corev1.Pod{}, Feed[*corev1.Pod]{
		Changed: func(*corev1.Pod) { panic("injected") },
		Replaced: func(all []*corev1.Pod) {
			if listed = append(listed, len(all)); len(all) > 0 {
				cancel()
			} else if _, err := api.Create(ctx, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "p"}}, metav1.CreateOptions{}); err != nil {
				t.Error(err)
			}
		},
	})
	if !slices.Equal(listed, []int{0, 1}) {
		t.Errorf("list sizes %v, want [0 1]", listed)
	}
}
