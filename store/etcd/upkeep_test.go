package etcd

import (
	"errors"
	"fmt"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/skiff-k8s/skiff/store"
)

func untilNoError(t *testing.T, try func() error) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(patience); ; <-tick.C {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// untilWritten creates or updates a key, retrying on errors.
func untilWritten(t *testing.T, s *Server, key string, value []byte) (revision int64) {
	t.Helper()
	untilNoError(t, func() (err error) {
		current, _, _ := s.Get(t.Context(), key) // revision 0 creates it
		revision, err = s.Update(t.Context(), key, value, current.ModRevision, 0)
		return err
	})
	return revision
}

func TestHistoryIsCompactedBySize(t *testing.T) {
	t.Parallel()
	s, _ := run(t, Config{DataDir: t.TempDir(), QuotaBytes: 16 << 20})
	value := make([]byte, 1<<20)
	first := untilWritten(t, s, "/big", nil)
	for range 2 {
		untilWritten(t, s, "/big", value)
		untilNoError(t, func() error {
			if s.upkeep.written.Load() > 0 {
				return errors.New("no maintenance after a large write")
			}
			return nil
		})
	}
	untilNoError(t, func() error {
		if _, err := s.List(t.Context(), "/", store.ListOptions{Revision: first}); !errors.Is(err, store.ErrCompacted) {
			return fmt.Errorf("list at the first revision: %v, want ErrCompacted", err)
		}
		return nil
	})
	for range 40 {
		untilWritten(t, s, "/big", value)
	}
}

func TestWritesResumeAfterFullQuota(t *testing.T) {
	t.Parallel()
	s, _ := run(t, Config{DataDir: t.TempDir(), QuotaBytes: 2 << 20})
	value := make([]byte, 200<<10)
	// Writing past the store's own check also raises etcd's alarm.
	for i := 0; len(s.local.Alarms()) == 0 || s.local.Backend().SizeInUse() < s.cfg.QuotaBytes; i++ {
		if i == 1000 {
			t.Fatal("the quota was not enforced")
		}
		_, _ = s.local.Put(t.Context(), &pb.PutRequest{Key: fmt.Append(nil, "/full/", i), Value: make([]byte, 1<<20)})
		s.local.Backend().ForceCommit()
	}
	if _, err := s.Create(t.Context(), "/after", value, 0); !errors.Is(err, store.ErrNoSpace) {
		t.Fatalf("write to a full store: %v", err)
	}
	page, err := s.List(t.Context(), "/full/", store.ListOptions{})
	noError(t, err)
	for _, kv := range page.KVs[1:] {
		_, err := s.Delete(t.Context(), kv.Key, kv.ModRevision)
		noError(t, err)
	}
	untilWritten(t, s, "/after", value)
	_, _, err = s.Get(t.Context(), page.KVs[0].Key)
	noError(t, err)
}
