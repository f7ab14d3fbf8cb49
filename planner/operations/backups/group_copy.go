package backups

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/datum"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/planner/execute/scans"
)

// writeGroup copies the rows of b.group and those that they reference.
func (b *backupRun) writeGroup(ctx context.Context, w *backup.Writer, img *image, export *scans.Export) error {
	g, err := img.group(b.group, b.session.Settings.Format)
	if err != nil {
		return err
	}
	x, err := b.newExcerpt(ctx, g, b.session.Settings)
	defer x.close()
	if err != nil {
		return err
	}
	if err := x.includeReferences(); err != nil {
		return err
	}
	b.progress.begin("reading rows", "rows", 0)
	var row []datum.Datum
	for _, part := range x.parts {
		add := func(p object.PartitionID, tuple []byte) (err error) {
			if row, err = datum.DecodeTuple(tuple, row[:0]); err != nil {
				return err
			}
			return x.add(ctx, part, row, p)
		}
		if err := scanRows(ctx, export, part.stored, part.span(), img.Partitions, add, b.progress.add); err != nil {
			return err
		}
	}
	if x.groupRows == 0 {
		return g.errNoRows("to back up")
	}
	if err := x.checkParentless(ctx); err != nil {
		return err
	}
	if err := x.resolveReferences(ctx); err != nil {
		return err
	}
	b.progress.begin("copying rows", "", 0)
	for of := range x.parts {
		out := recordWriter{backup: w, name: rowsFile(of)}
		if err := x.rows(ctx, of, func(p object.PartitionID, tuple []byte) error { return out.write(ctx, p, tuple) }); err != nil {
			return err
		}
		if err := out.close(); err != nil {
			return err
		}
	}
	return nil
}

// requestedGroup returns the label of the placement group in a request, or "" if no backup of a placement group can match. The label
// depends on the order and the types of the group's columns. A new database takes these from the latest backup of such a group,
// because the session's database may lack the tables.
func (r *restoreRun) requestedGroup(ctx context.Context, dest *backup.Destination, list []backup.Summary, req RestoreRequest) (string, error) {
	if req.inPlace() {
		g, err := r.currentGroup(r.deps.Oracle.Catalog(), req.Group)
		if err != nil {
			return "", err
		}
		return g.label, nil
	}
	if req.Group == nil {
		return "", nil
	}
	if req.Group.Name == "" {
		return req.Group.label(nil), nil
	}
	for _, b := range slices.Backward(list) {
		if strings.HasPrefix(b.Group, req.Group.kind()+" (") && b.Database == req.Database && (req.Cluster == "" || req.Cluster == b.Cluster) {
			return r.labelIn(ctx, dest, b.ID, req.Group)
		}
	}
	return "", nil
}

// labelIn returns the label that a placement group has in the catalog of a backup.
func (r *restoreRun) labelIn(ctx context.Context, dest *backup.Destination, id string, req *GroupRequest) (string, error) {
	reader, err := dest.Backup(ctx, id)
	if err != nil {
		return "", err
	}
	if err := checkVersion(reader.Manifest, nil); err != nil {
		return "", err
	}
	held := memory.Reservation{Account: r.session.Settings.Memory}
	defer held.Release()
	img, err := readImage(ctx, reader, &held)
	if err != nil {
		return "", err
	}
	g, err := img.group(req, r.session.Settings.Format)
	if err != nil {
		return "", err
	}
	return g.label, nil
}

// describeSource completes a sentence about the state that is being restored.
func (r *restoreRun) describeSource() string {
	if r.point != nil {
		return "as of " + backup.FormatTime(r.point.changes.Until)
	}
	return "in backup " + r.reader.Manifest.ID
}

// restoredGroup finds a placement group in the image that is being restored.
func (r *restoreRun) restoredGroup(req *GroupRequest) (*group, error) {
	g, err := r.img.group(req, r.session.Settings.Format)
	if pgerror.HasCode(err, pgerror.UndefinedObject) {
		return nil, pgerror.New(pgerror.ObjectNotInPrerequisiteState, "%s has no placed tables %s", req.kind(), r.describeSource()).
			WithHint("Choose a backup or a time after the placement, or use RESTORE DATABASE name AS new_name.")
	} else if err != nil {
		return nil, err
	}
	// The backup of another placement group may have a few rows of this one, which must not pass for all of them.
	if m := r.reader.Manifest; m.Group != "" && m.Group != g.label {
		return nil, pgerror.New(pgerror.UndefinedObject, "backup %s does not contain %s", m.ID, g.label).WithDetail("It is a backup of %s.", m.Group)
	}
	return g, nil
}

// fillExcerpt reads the restored state of r.tables into r.excerpt. It thereby verifies the files that it needs.
func (r *restoreRun) fillExcerpt(ctx context.Context) error {
	x := r.excerpt
	if r.point != nil {
		if err := r.readChanges(ctx); err != nil {
			return err
		}
	}
	var total, read int64
	for of := range x.parts {
		total += r.img.Rows[of]
	}
	r.progress.begin("reading rows", "rows", total)
	for i := range r.tables {
		for n, of := range r.tables[i].oids {
			part := x.parts[of]
			if part == nil {
				continue
			}
			err := r.readRows(ctx, &r.tables[i], n, func(row []datum.Datum, p object.PartitionID) error {
				if read++; read%progressRows == 0 {
					r.progress.set(read)
				}
				return x.add(ctx, part, row, p)
			})
			if err != nil {
				return err
			}
		}
	}
	// No file is read from here on, but a restore in place scans the tables.
	if err := r.held.Add(ctx, 2*scans.ExportChunkBytes-backup.FileMemory); err != nil {
		return err
	}
	if err := r.addChangedRows(ctx); err != nil {
		return err
	}
	if x.groupRows == 0 {
		return x.group.errNoRows(r.describeSource())
	}
	return x.checkParentless(ctx)
}

// addChangedRows moves the rows of r.versions to the excerpt.
func (r *restoreRun) addChangedRows(ctx context.Context) error {
	if r.versions == nil {
		return nil
	}
	defer r.closeVersions()
	return r.versions.drain(ctx, func(id object.TableID, p object.PartitionID, stored []byte) error {
		t := r.versions.tables[id]
		row, err := t.decoder.Decode(stored)
		if err == nil {
			if err = r.excerpt.add(ctx, r.excerpt.parts[t.oid()], row, p); !errors.Is(err, errInvalidRow) {
				return err
			}
		}
		return r.point.errInvalidChange(t)
	})
}

// reduceToGroup makes the restore load only one placement group and the rows that it references.
func (r *restoreRun) reduceToGroup(ctx context.Context, req *GroupRequest) error {
	g, err := r.restoredGroup(req)
	if err != nil {
		return err
	}
	if r.excerpt, err = r.newExcerpt(ctx, g, r.session.Settings); err != nil {
		return err
	}
	if err := r.excerpt.includeReferences(); err != nil {
		return err
	}
	if err := r.fillExcerpt(ctx); err != nil {
		return err
	}
	r.source = excerptSource{r.source, r.excerpt}
	return r.excerpt.resolveReferences(ctx)
}

// excerptSource is the recordSource of an excerpt that was filled from another source. It has no explicit placements.
type excerptSource struct {
	recordSource
	excerpt *excerpt
}

func (s excerptSource) rows(ctx context.Context, of object.OID, use useRecord) error {
	return s.excerpt.rows(ctx, of, use)
}

func (excerptSource) placements(context.Context, useRecord) error { return nil }
