package etcd

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/mvcc"

	"github.com/skiff-k8s/skiff/internal/atomicfile"
)

// Each member compares itself with the others and stops if it is outvoted. etcd's own checks do
// not fit: the initial one also stops a healthy member that meets a damaged one, and the periodic
// ones raise an alarm that makes every member reject requests.

const (
	defaultHashInterval = time.Minute
	// hashBytesPerInterval stretches the interval for a large database, because hashing blocks writes.
	hashBytesPerInterval = 128 << 20
)

var errNoMajority = errors.New("etcd members hold different data and no majority agrees: start any stopped members, " +
	"or stop the control plane whose data is wrong after removing it with: skiff etcd member rm NAME")

// tally counts the voting members by their data. This member counts among the same.
type tally struct{ voters, same, different int }

func (t tally) confirmed() bool { return t.same > t.voters/2 }
func (t tally) outvoted() bool  { return t.different > t.voters/2 }
func (t tally) disputed() bool  { return t.different > 0 && !t.confirmed() }

// deadlocked reports that even the members that did not answer could not confirm this one.
func (t tally) deadlocked() bool { return t.disputed() && t.voters-t.different <= t.voters/2 }

// awaitAgreement blocks a starting member until a majority confirms its data. Meanwhile the member
// takes part in Raft, so that the others keep their quorum.
func (s *Server) awaitAgreement(ctx context.Context) error {
	// An unreachable client port must not keep a cluster down when nothing suggests a difference.
	const maxUnanswered = 2
	disputed := false
	for attempt := 1; ; attempt++ {
		t := s.compareTwice(ctx)
		switch {
		case t.confirmed():
			return nil
		case t.outvoted():
			return s.markDiverged()
		case t.disputed() && !disputed:
			disputed = true
			s.cfg.Logger.Error("not serving", "err", errNoMajority)
		case !disputed && attempt >= maxUnanswered:
			s.cfg.Logger.Warn("too few etcd members answered to compare data; the comparison will be repeated")
			return ctx.Err()
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(memberPause):
		}
	}
}

// monitorAgreement returns an error once the member must stop serving.
func (s *Server) monitorAgreement(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(s.cfg.HashInterval * time.Duration(1+s.local.Backend().SizeInUse()/hashBytesPerInterval)):
		}
		switch t := s.compareTwice(ctx); {
		case t.outvoted():
			return s.markDiverged()
		case t.deadlocked():
			return errNoMajority
		case t.disputed():
			s.cfg.Logger.Error("another etcd member holds different data; start the stopped members so that a majority can decide")
		}
		s.dropMap()
	}
}

// markDiverged keeps the member from starting again: as the leader it could send its data to others.
func (s *Server) markDiverged() error {
	if err := atomicfile.Write(s.cfg.dir().at(memberDir, divergedFile), nil, 0o600, atomicfile.Durable); err != nil {
		s.cfg.Logger.Error("failed to mark the etcd data as diverged", "err", err)
	}
	return &DataError{Dir: s.cfg.DataDir, Cause: ErrDiverged}
}

// compareTwice reports a difference only if a second comparison shows it too.
func (s *Server) compareTwice(ctx context.Context) tally {
	if t := s.compare(ctx); !t.disputed() {
		return t
	}
	return s.compare(ctx)
}

func (s *Server) compare(ctx context.Context) tally {
	peers := slices.DeleteFunc(s.local.Cluster().Members(), func(m *membership.Member) bool { return m.IsLearner || m.ID == s.local.MemberID() })
	t := tally{voters: len(peers) + 1, same: 1}
	if t.confirmed() {
		return t
	}
	own, err := s.ownHash(ctx)
	if err != nil {
		s.cfg.Logger.Debug("failed to hash the etcd data", "err", err)
		return t
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, peer := range peers {
		wg.Go(func() {
			same, err := s.matches(ctx, peer.ClientURLs, own)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
				s.cfg.Logger.Debug("failed to compare etcd data", "peer", peer.Name, "err", err)
			case same:
				t.same++
			default:
				t.different++
			}
			if t.confirmed() || t.outvoted() {
				cancel()
			}
		})
	}
	wg.Wait()
	return t
}

func (s *Server) ownHash(ctx context.Context) (hash mvcc.KeyValueHash, err error) {
	defer s.failOnPanic(&err)
	revision, err := s.local.revision(ctx)
	if err == nil {
		hash, _, err = s.local.KV().HashStorage().HashByRev(revision)
	}
	return hash, err
}

// matches reports whether a peer has the same data. An error means that this is unknown.
func (s *Server) matches(ctx context.Context, urls []string, own mvcc.KeyValueHash) (bool, error) {
	peer, err := Dial(s.cfg.Quorum.Access(), urls...)
	if err != nil {
		return false, err
	}
	defer peer.Close()
	theirs, err := peer.client.Get(ctx, compactKey, clientv3.WithCountOnly())
	if err != nil {
		return false, err
	}
	if theirs.Header.ClusterId != uint64(s.local.Cluster().ID()) {
		return false, errors.New("the peer belongs to another cluster")
	}
	after, err := s.local.revision(ctx)
	if err != nil {
		return false, err
	}
	// Three linearizable reads of one history return revisions in order, however slow a member is.
	if theirs.Header.Revision < own.Revision || theirs.Header.Revision > after {
		return false, nil
	}
	hash, err := pb.NewMaintenanceClient(peer.client.ActiveConnection()).HashKV(ctx, &pb.HashKVRequest{Revision: own.Revision})
	if err != nil {
		return false, err
	}
	if hash.CompactRevision != own.CompactRevision {
		return false, errors.New("a compaction ran during the comparison")
	}
	return hash.Hash == own.Hash, nil
}

// revision is a linearizable read of the revision that also works before the member is ready.
func (l *local) revision(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := l.Range(ctx, &pb.RangeRequest{Key: []byte(compactKey), CountOnly: true})
	return r.GetHeader().GetRevision(), err
}
