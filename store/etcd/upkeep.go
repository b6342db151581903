package etcd

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/types"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
)

const (
	upkeepInterval = 10 * time.Second
	// upkeepPause limits how often rejected writes trigger a round.
	upkeepPause = 250 * time.Millisecond
	// maxHistoryBytes of writes through one member trigger a compaction.
	maxHistoryBytes = 64 << 20
	// The lease with this ID is the lock that lets one member defragment at a time.
	defragLease    = 0x736b696666
	defragLeaseTTL = 5 * time.Minute
)

// upkeep keeps the database below its quota. It compacts when much has been written, defragments
// when much of the file is unused, and clears etcd's space alarm when there is room again.
type upkeep struct {
	server   *Server
	wake     chan struct{}
	written  atomic.Int64 // bytes since mark
	rejected atomic.Bool  // a write has hit the quota
	mark     int64        // revision that the next compaction by size goes up to
}

func (u *upkeep) historyBytes() int64 { return min(u.server.cfg.QuotaBytes/16, maxHistoryBytes) }

func (u *upkeep) noteWrite(size int) {
	if u.written.Add(int64(size)) >= u.historyBytes() {
		u.trigger()
	}
}

func (u *upkeep) noteRejection() {
	u.rejected.Store(true)
	u.trigger()
}

func (u *upkeep) trigger() {
	select {
	case u.wake <- struct{}{}:
	default:
	}
}

func (u *upkeep) run(ctx context.Context) {
	for {
		if err := u.round(ctx); err != nil && ctx.Err() == nil {
			u.server.cfg.Logger.Warn("etcd maintenance failed", "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(upkeepPause):
		}
		select {
		case <-ctx.Done():
			return
		case <-u.wake:
		case <-time.After(upkeepInterval):
		}
	}
}

func (u *upkeep) round(ctx context.Context) (err error) {
	defer u.server.failOnPanic(&err)
	l, quota := u.server.local, u.server.cfg.QuotaBytes
	alarms := u.alarms()
	full := u.rejected.Swap(false) || len(alarms) > 0
	if full || u.written.Load() >= u.historyBytes() {
		upTo := u.mark
		u.mark = l.KV().Rev()
		u.written.Store(0)
		if full {
			upTo = u.mark
		}
		if err := u.compact(ctx, upTo); err != nil {
			return err
		}
	}
	if full {
		// Freed pages count as in use until a later transaction.
		l.Backend().ForceCommit()
	}
	if worthDefragmenting(l.Backend().Size(), l.Backend().SizeInUse(), quota, full) {
		if err := u.defragment(ctx, full); err != nil {
			return err
		}
	}
	if l.Backend().Size() >= quota {
		return nil
	}
	for _, a := range alarms {
		if _, err := l.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: a.MemberID, Alarm: a.Alarm}); err != nil {
			return fmt.Errorf("clear the space alarm: %w", err)
		}
	}
	return nil
}

func worthDefragmenting(size, inUse, quota int64, full bool) bool {
	unused := size - inUse
	if full {
		return unused >= quota/100
	}
	return unused >= quota/8 && unused >= inUse
}

// alarms returns the space alarms of this member and of members that no longer exist.
func (u *upkeep) alarms() (own []*pb.AlarmMember) {
	l := u.server.local
	for _, a := range l.Alarms() {
		if id := types.ID(a.MemberID); a.Alarm == pb.AlarmType_NOSPACE && (id == l.MemberID() || l.Cluster().Member(id) == nil) {
			own = append(own, a)
		}
	}
	return own
}

func (u *upkeep) compact(ctx context.Context, revision int64) error {
	l := u.server.local
	if u.server.cfg.CompactInterval < 0 || revision <= max(0, l.KV().FirstRev()) {
		return nil
	}
	defer u.server.dropMap()
	if _, err := l.Compact(ctx, &pb.CompactionRequest{Revision: revision, Physical: true}); err != nil && !errors.Is(err, mvcc.ErrCompacted) {
		return fmt.Errorf("compact at revision %d: %w", revision, err)
	}
	return nil
}

func (u *upkeep) defragment(ctx context.Context, full bool) error {
	l, cfg := u.server.local, &u.server.cfg
	free, err := freeSpace(cfg.DataDir)
	if err != nil {
		return err
	}
	if need := l.Backend().SizeInUse() + cfg.ReserveBytes; free < need {
		return fmt.Errorf("defragmentation needs %d MiB on the disk of %s, but %d MiB are free", need>>20, cfg.DataDir, free>>20)
	}
	if !full { // a full database grants no lease
		_, err := l.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: defragLease, TTL: int64(defragLeaseTTL.Seconds())})
		if errors.Is(err, lease.ErrLeaseExists) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("acquire the defragmentation lock: %w", err)
		}
		defer func() { _, _ = l.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: defragLease}) }() // or it expires
	}
	before := l.Backend().Size()
	if err := l.Defragment(); err != nil {
		return fmt.Errorf("defragment: %w", err)
	}
	u.server.dropMap()
	cfg.Logger.Info("defragmented the etcd database", "bytesBefore", before, "bytesAfter", l.Backend().Size())
	return nil
}
