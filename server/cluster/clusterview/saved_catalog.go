package clusterview

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
)

// A node that does not vote in the oracle's Raft group keeps a copy of the catalog in its state store. If the node
// restarts while the oracle has no majority, it uses the copy to serve its partitions and the status views.

const (
	// CatalogRecord names the node record that holds a full oraclestate.CatalogDelta, or nothing. With format.LargeCatalogs,
	// CatalogLogRecord takes its place, and holds a CatalogLog.
	CatalogRecord    = "catalog"
	CatalogLogRecord = "catalog-log"
	// catalogSaveInterval is the minimum pause between two saves. A save of a large catalog is followed by a pause that
	// is catalogSavePauseFactor times as long.
	catalogSaveInterval    = time.Second
	catalogSavePauseFactor = 20
	// A CatalogLog is rewritten after it has grown by its initial number of items and minLogGrowth more, or by maxLogGrowth records.
	minLogGrowth = 256
	maxLogGrowth = 2048
)

// CatalogLog describes a series of node records, which hold a full delta and the deltas that followed it. Each delta is stored as
// its pieces and then its header. Only a header has a version.
type CatalogLog struct {
	// Series is 0 or 1. A rewrite uses the other series, so the log stays intact until the CatalogLog is replaced.
	Series  int `json:"series"`
	Records int `json:"records"`
	// SpareItems and MaxRecords say when the log is rewritten.
	SpareItems int `json:"spare_items"`
	MaxRecords int `json:"max_records"`
}

// RecordName returns the name of the node record at a position of the log.
func (l *CatalogLog) RecordName(position int) string {
	return fmt.Sprintf("catalog-%d-%d", l.Series, position)
}

// RecordStore holds a node's records durably. See storage.Store.
type RecordStore interface {
	NodeRecord(name string) (value []byte, found bool, err error)
	SetNodeRecord(name string, value []byte) error
}

// LoadSavedCatalog returns the saved catalog, or an empty one if there is none.
func LoadSavedCatalog(store RecordStore) (*catalog.Snapshot, error) {
	log, err := loadCatalogLog(store)
	if err != nil {
		return nil, err
	}
	names := []string{CatalogRecord}
	if log.Records > 0 {
		names = nil
	}
	for i := range log.Records {
		names = append(names, log.RecordName(i))
	}
	snap := oraclestate.InitialCatalog()
	var pieces []*oraclestate.CatalogDelta
	for _, name := range names {
		text, _, err := store.NodeRecord(name)
		if err != nil || len(text) == 0 && name == CatalogRecord {
			return snap, err
		}
		delta, err := oraclestate.DecodeDelta(text)
		if err != nil {
			return nil, fmt.Errorf("%w: saved catalog: %v", storage.ErrCorrupt, err)
		}
		if isPiece := delta.Version == 0 && !delta.Full; isPiece {
			pieces = append(pieces, delta)
			continue
		}
		if snap, err = delta.Join(pieces).Apply(snap); err != nil {
			return nil, err
		}
		pieces = nil
	}
	return snap, nil
}

func loadCatalogLog(store RecordStore) (log CatalogLog, err error) {
	text, _, err := store.NodeRecord(CatalogLogRecord)
	if err != nil || len(text) == 0 {
		return log, err
	}
	if err := format.Unmarshal(text, &log); err != nil {
		return log, fmt.Errorf("%w: saved catalog: %v", storage.ErrCorrupt, err)
	}
	return log, nil
}

// saveCatalog replaces the saved catalog with snap, or discards it if snap is nil. saved is the stored catalog, or nil if that is
// unknown.
//
// The CatalogLog is written after the records that it counts, and before those that it no longer counts are emptied. A crash thus
// leaves either catalog.
func saveCatalog(store RecordStore, saved, snap *catalog.Snapshot) error {
	old, err := loadCatalogLog(store)
	if err != nil {
		return err
	}
	if snap != nil && !snap.Cluster.Has(format.LargeCatalogs) {
		return setJSON(store, CatalogRecord, oraclestate.DiffCatalogs(nil, snap))
	}
	log := CatalogLog{Series: 1 - old.Series}
	switch {
	case snap == nil:
	case saved != nil && old.SpareItems > 0 && old.Records < old.MaxRecords:
		log = old
		err = log.append(store, oraclestate.DiffCatalogs(saved, snap))
	default:
		full := oraclestate.DiffCatalogs(nil, snap)
		err = log.append(store, full)
		log.SpareItems, log.MaxRecords = full.Len()+minLogGrowth, log.Records+maxLogGrowth
	}
	if err == nil && log.Records+old.Records > 0 {
		err = setJSON(store, CatalogLogRecord, &log)
	}
	if err != nil || log.Series == old.Series {
		return err
	}
	for i := range old.Records {
		if err := store.SetNodeRecord(old.RecordName(i), nil); err != nil {
			return err
		}
	}
	return store.SetNodeRecord(CatalogRecord, nil)
}

// append stores a delta after the records of l.
func (l *CatalogLog) append(store RecordStore, d *oraclestate.CatalogDelta) error {
	for piece := range d.Pieces() {
		if err := setJSON(store, l.RecordName(l.Records), piece); err != nil {
			return err
		}
		l.Records++
	}
	l.Records++
	l.SpareItems -= d.Len()
	return setJSON(store, l.RecordName(l.Records-1), d.Header())
}

func setJSON(store RecordStore, name string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return store.SetNodeRecord(name, text)
}

// KeepCatalogSaved keeps the saved catalog up to date until ctx ends. saved is its current content.
func (v *View) KeepCatalogSaved(ctx context.Context, store RecordStore, saved *catalog.Snapshot) {
	if len(saved.Partitions) == 0 {
		saved = nil
	}
	// base is nil for the first save, because a catalog that was loaded shares nothing with the cache's, and may be from another history.
	var base *catalog.Snapshot
	failing := false
	for pause := time.Duration(0); ; {
		stopping := !backoff.Sleep(ctx, pause)
		started, next := time.Now(), v.Cache.Catalog()
		if v.votesIn(object.OracleRaftGroup) {
			next = nil
		}
		if next != saved || failing {
			err := saveCatalog(store, base, next)
			if err != nil && !failing {
				v.cfg.Logger.Warn("could not save a copy of the catalog", "error", err)
			}
			saved, base, failing = next, next, err != nil
			if failing {
				base = nil
			}
		}
		if stopping {
			return
		}
		pause = max(catalogSaveInterval, catalogSavePauseFactor*time.Since(started))
	}
}
