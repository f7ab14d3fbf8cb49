package state

import (
	"maps"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
)

// Roles, databases, publications and placement policies are in no schema, so a restore cannot stage them. If they do not
// fit in the log entry of the commit, it sends them ahead in pieces. The transaction's record holds those until it ends.

// SplitCommit removes the lists that may be large from the commit of a restore, and returns them in pieces of about
// maxPublishedBytes. It does nothing if the commit is small.
func (p *PreparedChanges) SplitCommit() (pieces []*PreparedChanges) {
	if encodedSize(p) <= maxRestoreStepBytes/2 {
		return nil
	}
	bytes := maxPublishedBytes
	pieceFor := func(item any) *CatalogDelta {
		size := encodedSize(item)
		if bytes += size; bytes > maxPublishedBytes {
			pieces = append(pieces, &PreparedChanges{Txn: p.Txn, Restore: RestorePiece, Pieces: len(pieces), Delta: new(CatalogDelta)})
			bytes = size
		}
		return pieces[len(pieces)-1].Delta
	}
	moveToPieces(p.Delta, pieceFor, func(d *CatalogDelta) *[]*catalog.Entry { return &d.Entries })
	moveToPieces(p.Delta, pieceFor, func(d *CatalogDelta) *[]*catalog.Definition { return &d.Definitions })
	moveToPieces(p.Delta, pieceFor, func(d *CatalogDelta) *[]catalog.PlacementPolicy { return &d.Policies })
	moveToPieces(p.Delta, pieceFor, func(d *CatalogDelta) *[]catalog.Role { return &d.Roles })
	p.Pieces = len(pieces)
	return pieces
}

func moveToPieces[T any](from *CatalogDelta, pieceFor func(item any) *CatalogDelta, list func(*CatalogDelta) *[]T) {
	for _, item := range *list(from) {
		to := list(pieceFor(item))
		*to = append(*to, item)
	}
	*list(from) = nil
}

// addPieces adds pieces to the record. They replace those of an earlier attempt to commit.
func (c *catalogTxnRecord) addPieces(pieces map[int]*CatalogDelta) {
	if c.Pieces == nil && len(pieces) > 0 {
		c.Pieces = make(map[int]*CatalogDelta)
	}
	maps.Copy(c.Pieces, pieces)
}

// withPieces undoes SplitCommit. It returns nil if a piece is missing. c may be nil.
func (c *catalogTxnRecord) withPieces(p *PreparedChanges) *PreparedChanges {
	if p.Restore != RestoreCommit || p.Pieces == 0 {
		return p
	}
	whole, d := *p, *p.Delta
	whole.Delta = &d
	for i := range p.Pieces {
		if c == nil || c.Pieces[i] == nil {
			return nil
		}
		d.Entries = slices.Concat(d.Entries, c.Pieces[i].Entries)
		d.Definitions = slices.Concat(d.Definitions, c.Pieces[i].Definitions)
		d.Policies = slices.Concat(d.Policies, c.Pieces[i].Policies)
		d.Roles = slices.Concat(d.Roles, c.Pieces[i].Roles)
	}
	return &whole
}
