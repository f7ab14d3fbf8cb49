package replication

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/hashicorp/raft"

	"github.com/ssmr/ssmr/internal/lib/sleeplock"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/internal/testhooks/crashpoint"
)

// snapshotStore implements raft.SnapshotStore. A snapshot is only a record that the state store is durable up to an
// index. The content that Raft sees is a token, which names the node from which the state can be fetched.
//
// The record of a received snapshot stays in memory until the state has arrived, and commitReceived then writes it.
// A crash in between leaves a replica that lags, but has no gap.
type snapshotStore struct {
	group       object.RaftGroupID
	node        object.NodeID
	log         *logStore
	crashPoints crashpoint.Hook

	recording sleeplock.Mutex // serializes the recording of local and received snapshots

	mu      sleeplock.Mutex // guards the fields below
	current *snapshotRecord
	pending map[string]*snapshotSink
	number  int
}

// snapshotRecord is the metadata of a snapshot. Index is the snapshot's position in Raft's log, and State is the
// applied index of the state machines at that position. The two differ if the entries after State, up to Index, are
// never passed to state machines. A barrier is one such entry.
type snapshotRecord struct {
	raft.SnapshotMeta
	State uint64
}

func openSnapshots(group object.RaftGroupID, node object.NodeID, log *logStore) (*snapshotStore, error) {
	s := &snapshotStore{group: group, node: node, log: log, pending: make(map[string]*snapshotSink)}
	value, found, err := log.space.Get(nil, []byte{keySnapshot})
	if err != nil || !found {
		return s, err
	}
	if s.current, err = decodeSnapshotRecord(value); err != nil {
		return nil, fmt.Errorf("%w: invalid snapshot record: %v", storage.ErrCorrupt, err)
	}
	log.covered = s.current.Index
	return s, nil
}

// advance makes Raft start at the applied index instead of at the last snapshot. Raft would otherwise read all
// entries in between, twice and one at a time, only to find that they are already applied. The new record is not
// persisted and the log is not truncated, so the entries are still available if a power failure rolls the state
// back.
func (s *snapshotStore) advance(applied, term uint64) error {
	if _, last, _ := s.log.extent(); applied > last || applied <= s.index() {
		return nil
	}
	// After a crash between a state transfer and commitReceived, the log may have uncommitted entries up to the applied
	// index. A snapshot would hide them from Raft's consistency check, and this replica would later send them as a leader.
	if entry, _, err := s.log.entryID(applied); err != nil || entry.term != term {
		return err
	}
	next, err := s.recordAt(applied, term)
	if err != nil || len(next.Configuration.Servers) == 0 { // the replica has no configuration yet
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.current = &next
	return nil
}

// recordAt builds the record of a snapshot at an applied index, with the newest known configuration up to that index.
func (s *snapshotStore) recordAt(applied, term uint64) (snapshotRecord, error) {
	configuration, at, err := s.log.configurationAt(applied)
	s.mu.Lock()
	defer s.mu.Unlock()
	next := snapshotRecord{State: applied}
	if s.current != nil {
		next.SnapshotMeta = s.current.SnapshotMeta
	}
	if at > next.ConfigurationIndex {
		next.Configuration, next.ConfigurationIndex = configuration, at
	}
	next.Version, next.Size = raft.SnapshotVersionMax, tokenBytes
	next.ID, next.Index, next.Term = fmt.Sprintf("%d-%d-0", term, applied), applied, term
	return next, err
}

// snapshotSink is a snapshot that is being created or received.
type snapshotSink struct {
	store *snapshotStore
	meta  raft.SnapshotMeta
	local bool   // created by this replica, not received
	state uint64 // applied index of a local snapshot
	token bytes.Buffer
}

// Create begins a snapshot.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	defer s.log.pause.around("Create")()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.number++
	return &snapshotSink{store: s, meta: raft.SnapshotMeta{
		Version: version, ID: fmt.Sprintf("%d-%d-%d", term, index, s.number), Index: index, Term: term,
		Configuration: configuration, ConfigurationIndex: configurationIndex, Size: tokenBytes,
	}}, nil
}

// List returns the newest snapshot.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	defer s.log.pause.around("List")()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil {
		return nil, nil
	}
	meta := s.current.SnapshotMeta
	return []*raft.SnapshotMeta{&meta}, nil
}

// Open returns a snapshot's token.
func (s *snapshotStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	defer s.log.pause.around("Open")()
	s.mu.Lock()
	defer s.mu.Unlock()
	if sink := s.pending[id]; sink != nil {
		meta := sink.meta
		return &meta, io.NopCloser(bytes.NewReader(sink.token.Bytes())), nil
	}
	if s.current == nil || s.current.ID != id {
		return nil, nil, fmt.Errorf("snapshot %s does not exist", id)
	}
	meta := s.current.SnapshotMeta
	t := snapshotToken{group: s.group, index: s.current.State, term: meta.Term, node: s.node}
	return &meta, io.NopCloser(bytes.NewReader(t.encode())), nil
}

// newest returns the newest snapshot, or nil. The caller must not change it.
func (s *snapshotStore) newest() *snapshotRecord {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

// index returns the index of the newest snapshot, or 0 if there is none.
func (s *snapshotStore) index() uint64 {
	index, _ := s.indexes()
	return index
}

// indexes returns the Raft index and the applied index of the newest snapshot.
func (s *snapshotStore) indexes() (index, state uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil {
		return 0, 0
	}
	return s.current.Index, s.current.State
}

// ID returns the snapshot's name.
func (s *snapshotSink) ID() string { return s.meta.ID }

// Write stores the token of a received snapshot.
func (s *snapshotSink) Write(p []byte) (int, error) {
	if s.token.Len()+len(p) > tokenBytes {
		return 0, errors.New("snapshot token is too long")
	}
	return s.token.Write(p)
}

// Cancel drops the snapshot.
func (s *snapshotSink) Cancel() error { return nil }

// Close persists a local snapshot. A received snapshot stays pending until commitReceived.
func (s *snapshotSink) Close() error {
	defer s.store.log.pause.around("Close")()
	if s.local {
		return s.store.commitLocal(snapshotRecord{s.meta, s.state})
	}
	if err := s.store.checkReceived(s.meta); err != nil {
		return err
	}
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	clear(s.store.pending)
	s.store.pending[s.meta.ID] = s
	return nil
}

// commitLocal persists the record of a snapshot that this replica has taken. It fails if a newer snapshot was installed
// in the meantime, because the log no longer has the entries between the two. The error keeps Raft from lowering its own
// snapshot index.
func (s *snapshotStore) commitLocal(r snapshotRecord) error {
	s.recording.Lock()
	defer s.recording.Unlock()
	if newest := s.index(); r.Index < newest {
		return fmt.Errorf("snapshot at index %d is older than the installed snapshot at index %d", r.Index, newest)
	}
	return s.record(r, false)
}

// commitReceived persists the record of the received snapshot that has the given token. It also deletes the whole
// log, because each entry is older than the snapshot or conflicts with it. The caller has already made the state
// durable.
func (s *snapshotStore) commitReceived(token []byte, state uint64) error {
	s.mu.Lock()
	var found *snapshotSink
	for _, sink := range s.pending {
		if bytes.Equal(sink.token.Bytes(), token) {
			found = sink
		}
	}
	clear(s.pending)
	s.mu.Unlock()
	if found == nil {
		return errors.New("snapshot is no longer pending")
	}
	s.crashPoints.BeforeStep(crashpoint.ReplicaChange, "RecordSnapshot")
	defer s.crashPoints.AfterStep(crashpoint.ReplicaChange, "RecordSnapshot")
	s.recording.Lock()
	defer s.recording.Unlock()
	return s.record(snapshotRecord{found.meta, state}, true)
}

func (s *snapshotStore) record(r snapshotRecord, truncate bool) error {
	text, err := r.encode()
	if err != nil {
		return err
	}
	b := s.log.space.NewWriteBatch()
	defer b.Close()
	b.Set([]byte{keySnapshot}, text)
	if truncate {
		s.log.writing.Lock()
		defer s.log.writing.Unlock()
		b.DeleteRange([]byte{keyLog}, []byte{keyLog + 1})
		s.log.mu.Lock()
		s.log.replaced = replacedEntries{after: r.Index, last: max(s.log.last, s.log.replaced.last)}
		s.log.dropFrom(r.Index + 1) // lowers the durable index, because these indexes will be used again
		s.log.resetEntries()
		s.log.mu.Unlock()
	}
	if err := b.Commit(storage.Sync); err != nil {
		return err
	}
	s.mu.Lock()
	s.current = &r
	s.mu.Unlock()
	s.log.snapshotTaken(r.Index)
	return nil
}

// snapshotToken identifies the state of a snapshot and the node that can send it.
type snapshotToken struct {
	group object.RaftGroupID
	index uint64
	term  uint64
	node  object.NodeID
}

// tokenBytes is the size of every token. It is fixed because Raft needs the size in advance.
const (
	tokenBytes = 8 + 4 + 8 + 8 + 1 + 255 + 4
	tokenMagic = "SSMRSNP1"
)

func (t snapshotToken) encode() []byte {
	b := append(make([]byte, 0, tokenBytes), tokenMagic...)
	b = binary.BigEndian.AppendUint32(b, uint32(t.group))
	b = binary.BigEndian.AppendUint64(b, t.index)
	b = binary.BigEndian.AppendUint64(b, t.term)
	b = append(b, byte(len(t.node)))
	b = append(b, t.node...)
	b = b[:tokenBytes-4]
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func decodeToken(b []byte) (snapshotToken, error) {
	if len(b) != tokenBytes || string(b[:8]) != tokenMagic ||
		crc32.Checksum(b[:tokenBytes-4], castagnoli) != binary.BigEndian.Uint32(b[tokenBytes-4:]) {
		return snapshotToken{}, errors.New("snapshot token is damaged")
	}
	return snapshotToken{
		group: object.RaftGroupID(binary.BigEndian.Uint32(b[8:])),
		index: binary.BigEndian.Uint64(b[12:]),
		term:  binary.BigEndian.Uint64(b[20:]),
		node:  object.NodeID(b[29 : 29+int(b[28])]),
	}, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
