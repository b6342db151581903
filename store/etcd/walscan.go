package etcd

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

type walSummary struct {
	last         uint64 // highest Raft index
	snapshot     uint64 // index of the latest committed snapshot
	preallocated bool   // the last segment still ends in unused space, so it was not truncated
}

// readWAL reads a write-ahead log one record at a time, without repairing it.
func readWAL(dir string) (walSummary, error) {
	names, err := fileutil.ReadDir(dir, fileutil.WithExt(".wal"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return walSummary{}, err
	}
	if len(names) == 0 {
		return walSummary{}, errors.New("its files are missing")
	}
	var segments []fileutil.FileReader
	var file *os.File
	for _, name := range names {
		if file, err = os.Open(filepath.Join(dir, name)); err != nil {
			return walSummary{}, err
		}
		defer file.Close()
		segments = append(segments, fileutil.NewFileReader(file))
	}
	info, err := file.Stat()
	if err != nil {
		return walSummary{}, err
	}
	if info.Size() == 0 {
		return walSummary{}, errors.New(info.Name() + " is empty")
	}
	log, err := summarize(wal.NewDecoder(segments...))
	if err == nil && info.Size() >= walSegmentBytes {
		var tail, unused [64]byte
		_, err = file.ReadAt(tail[:], info.Size()-int64(len(tail)))
		log.preallocated = tail == unused
	}
	return log, err
}

func summarize(decoder wal.Decoder) (log walSummary, err error) {
	var (
		record    walpb.Record
		entry     raftpb.Entry
		state     raftpb.HardState
		snap      walpb.Snapshot
		snapshots []uint64
	)
	for err == nil {
		if err = decoder.Decode(&record); err != nil {
			break
		}
		switch record.GetType() {
		case wal.EntryType:
			err = proto.Unmarshal(record.Data, &entry)
		case wal.StateType:
			err = proto.Unmarshal(record.Data, &state)
		case wal.SnapshotType:
			err = proto.Unmarshal(record.Data, &snap)
			snapshots = append(snapshots, snap.GetIndex())
		case wal.CrcType: // links a segment to the one before
			if sum := decoder.LastCRC(); sum != 0 && sum != record.GetCrc() {
				err = errors.New("a segment is missing or truncated")
			}
			decoder.UpdateCRC(record.GetCrc())
		}
		log.last = max(log.last, entry.GetIndex(), snap.GetIndex())
	}
	// A partial last record is normal after a crash, and etcd repairs it.
	if !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return log, err
	}
	if len(snapshots) == 0 {
		return log, errors.New("its first records are missing")
	}
	for _, index := range snapshots {
		if index <= state.GetCommit() {
			log.snapshot = index
		}
	}
	return log, nil
}
