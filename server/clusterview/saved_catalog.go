package clusterview

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/lib/backoff"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/storage"
	oraclestate "github.com/ssmr/ssmr/oracle/state"
)

// A node that does not vote in the oracle's Raft group keeps a copy of the catalog in its state store. If the node
// restarts while the oracle has no majority, it uses the copy to serve its partitions and the status views.

const (
	// CatalogRecord names the node record that holds a full oraclestate.CatalogDelta, or nothing.
	CatalogRecord = "catalog"
	// catalogSaveInterval is the minimum pause between two saves. A save of a large catalog is followed by a pause that
	// is catalogSavePauseFactor times as long.
	catalogSaveInterval    = time.Second
	catalogSavePauseFactor = 20
)

// LoadSavedCatalog returns the saved catalog, or an empty one if there is none.
func LoadSavedCatalog(store *storage.Store) (*catalog.Snapshot, error) {
	text, _, err := store.NodeRecord(CatalogRecord)
	if err != nil || len(text) == 0 {
		return oraclestate.InitialCatalog(), err
	}
	delta, err := oraclestate.DecodeDelta(text)
	if err != nil {
		return nil, fmt.Errorf("%w: saved catalog: %v", storage.ErrCorrupt, err)
	}
	return delta.Apply(oraclestate.InitialCatalog())
}

// saveCatalog replaces the saved catalog, or discards it if snap is nil.
func saveCatalog(store *storage.Store, snap *catalog.Snapshot) (err error) {
	var text []byte
	if snap != nil {
		if text, err = json.Marshal(oraclestate.DiffCatalogs(nil, snap)); err != nil {
			return err
		}
	}
	return store.SetNodeRecord(CatalogRecord, text)
}

// KeepCatalogSaved keeps the saved catalog up to date until ctx ends. saved is its current content.
func (v *View) KeepCatalogSaved(ctx context.Context, store *storage.Store, saved *catalog.Snapshot) {
	if len(saved.Partitions) == 0 {
		saved = nil
	}
	failing := false
	for pause := time.Duration(0); ; {
		stopping := !backoff.Sleep(ctx, pause)
		started, next := time.Now(), v.Cache.Catalog()
		if v.votesIn(object.OracleRaftGroup) {
			next = nil
		}
		if next != saved || failing {
			err := saveCatalog(store, next)
			if err != nil && !failing {
				v.cfg.Logger.Warn("could not save a copy of the catalog", "error", err)
			}
			saved, failing = next, err != nil
		}
		if stopping {
			return
		}
		pause = max(catalogSaveInterval, catalogSavePauseFactor*time.Since(started))
	}
}
