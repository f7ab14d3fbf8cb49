package state

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/wire"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	"github.com/ssmr/ssmr/oracle/codec"
)

// loadState reads the in-memory state from storage.
func loadState(space *storage.Space) (state, error) {
	s := newState()
	if v, found, err := space.Get(nil, []byte{keyCounters}); err != nil {
		return s, err
	} else if found {
		if s.counters, err = decodeCounters(v); err != nil {
			return s, fmt.Errorf("oracle: counters: %w", err)
		}
	}
	if v, found, err := space.Get(nil, []byte{keyCluster}); err != nil {
		return s, err
	} else if found {
		if s.partitions, s.slots, err = decodeCluster(v); err != nil {
			return s, fmt.Errorf("oracle: partitions and slots: %w", err)
		}
	}
	for _, l := range []struct {
		kind byte
		load func(key, value []byte) error
	}{
		{keyTable, s.loadTable}, {keyFenceState, s.loadFenceState}, {keySequence, s.loadSequence}, {keyBatch, s.loadBatch},
		{keyMoveHistory, s.loadHistory}, {keyJob, s.loadJob}, {keyRequest, s.loadRequest},
		{keyPolicy, s.loadPolicy}, {keyRole, s.loadRole}, {keySettings, s.loadSettings}, {keyEntry, s.loadEntry}, {keySchema, s.loadSchema}, {keyCatalogTxn, s.loadCatalogTxn},
		{keyDefinition, s.loadDefinition}, {keyBackupStatus, s.loadBackupStatus}, {keyClusterRecord, s.loadCluster},
		{keyCapture, s.loadCapture}, {keyConsumer, s.loadConsumer}, {keyPinnedGroup, s.loadPinnedGroup},
	} {
		if err := scanPrefix(space, l.kind, l.load); err != nil {
			return s, fmt.Errorf("oracle: load state (%c): %w", l.kind, err)
		}
	}
	s.deriveGroups()
	slices.SortFunc(s.roles, func(a, b catalog.Role) int { return strings.Compare(a.Name, b.Name) })
	s.resetHistory()
	return s, nil
}

// scanPrefix calls fn, in key order, for each key with the given prefix byte. The key is passed without the prefix.
func scanPrefix(space *storage.Space, kind byte, fn func(key, value []byte) error) error {
	it, err := space.NewIterator([]byte{kind}, []byte{kind + 1})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		if err := fn(it.Key()[1:], it.Value()); err != nil {
			_ = it.Close()
			return err
		}
	}
	return it.Close()
}

func (s *state) loadTable(_, v []byte) error {
	t := new(catalog.Table)
	if err := format.Unmarshal(v, t); err != nil {
		return err
	}
	s.PutTable(t)
	s.setDescriptorSize(t.OID, len(v))
	return nil
}

func (s *state) loadFenceState(key, v []byte) error {
	var now tableFenceState
	if err := format.Unmarshal(v, &now); err != nil {
		return err
	}
	if t := s.Tables.Get(object.TableID(binary.BigEndian.Uint32(key))); t != nil {
		d := *t
		now.applyTo(&d)
		s.PutTableVersion(&d)
	}
	return nil
}

func (s *state) loadBatch(_, v []byte) error {
	b, err := decodeBatch(v)
	if err != nil {
		return err
	}
	s.batches[b.Move] = b
	if !b.done {
		s.unfinished++
	}
	return nil
}

func (s *state) loadHistory(_, v []byte) error {
	var m catalog.Move
	if err := format.Unmarshal(v, &m); err != nil {
		return err
	}
	s.history = append(s.history, m)
	return nil
}

func (s *state) loadJob(_, v []byte) error {
	j := new(SchemaJob)
	if err := format.Unmarshal(v, j); err != nil {
		return err
	}
	s.resolve(j.Tables)
	s.resolve(j.New)
	s.jobs[j.ID] = j
	if j.Kind == JobAlter && j.Phase < PhaseInstall && j.Table.FullName() != j.Base.FullName() {
		s.renames[j.Table.FullName()] = j.Table.ID
	}
	return nil
}

func (s *state) loadRequest(_, v []byte) error {
	r := new(RequestRecord)
	if err := format.Unmarshal(v, r); err != nil {
		return err
	}
	s.requests[r.ID] = r
	s.requestOrder = append(s.requestOrder, r)
	return nil
}

func (s *state) loadPolicy(_, v []byte) error {
	var p catalog.PlacementPolicy
	if err := format.Unmarshal(v, &p); err != nil {
		return err
	}
	s.policies = append(s.policies, p)
	return nil
}

func appendCluster(dst []byte, partitions []catalog.Partition, slots []object.Location) []byte {
	text, _ := json.Marshal(partitions)
	dst = wire.AppendBytes(dst, text)
	dst = binary.AppendUvarint(dst, uint64(len(slots)))
	for _, l := range slots {
		dst = codec.AppendLocation(dst, l)
	}
	return dst
}

func decodeCluster(v []byte) ([]catalog.Partition, []object.Location, error) {
	d := codec.NewDecoder(v)
	var partitions []catalog.Partition
	if err := format.Unmarshal(d.Bytes(), &partitions); err != nil {
		return nil, nil, err
	}
	slots := make([]object.Location, d.ItemCount())
	for i := range slots {
		slots[i] = d.Location()
	}
	return partitions, slots, d.Done()
}
