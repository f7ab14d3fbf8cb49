package backups

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/backup"
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/format"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/resource/memory"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// image is the catalog of a backup, with the OIDs of the cluster that it was taken from. It omits temporary objects,
// the objects of unfinished restores, and indexes and constraints that are still being built.
type image struct {
	// Databases includes the initial database, with the OID catalog.Database. Its schemas have that OID instead of 0 too.
	Databases   []*catalog.Definition `json:"databases"`
	Schemas     []catalog.Schema      `json:"schemas"`
	Tables      []*catalog.Table      `json:"tables"`      // sorted by OID
	Definitions []*catalog.Definition `json:"definitions"` // all but the databases, sorted by OID
	// Entries has an entry for each database, schema, table, definition and placement policy. The image of a whole
	// cluster also has one for each system schema whose owner, privileges or comment were changed.
	Entries    map[object.OID]*catalog.Entry `json:"entries"`
	Roles      []catalog.Role                `json:"roles"`
	Settings   []catalog.Setting             `json:"settings"`
	Policies   []catalog.PlacementPolicy     `json:"policies"`
	Partitions []catalog.Partition           `json:"partitions"` // only their IDs and limits

	Positions  map[object.OID]catalog.SequencePosition `json:"positions"`
	Rows       map[object.OID]int64                    `json:"rows"`       // number of records in each rowsFile
	Placements int64                                   `json:"placements"` // number of records in placementsFile
}

// newImage returns the image of a whole catalog. It shares memory with snap, and lacks the positions and counts.
func newImage(snap *catalog.Snapshot, initialDatabase string) *image {
	img := &image{Entries: make(map[object.OID]*catalog.Entry), Roles: snap.Roles, Settings: snap.Settings, Policies: snap.Policies}
	addEntry := func(id object.OID, c catalog.ObjectClass) { img.Entries[id] = snap.Entry(id, c) }
	img.Databases = append(snap.Databases(), &catalog.Definition{OID: catalog.Database, Class: catalog.DatabaseClass, Name: initialDatabase})
	for _, d := range img.Databases {
		addEntry(d.OID, d.Class)
	}
	for _, s := range snap.Schemas.Sorted() {
		s.Database = catalog.DatabaseOrInitial(s.Database)
		if isPermanent(&s) && img.Entries[s.Database] != nil {
			img.Schemas = append(img.Schemas, s)
			addEntry(s.ID, catalog.SchemaClass)
		} else if shared := snap.Entries.Get(s.ID); isSystemSchema(s.ID) && shared != nil {
			img.Entries[s.ID] = shared // without the grants of one database, which are in that database's entry
		}
	}
	if e := img.Entries[catalog.PublicSchema]; e != nil && len(e.Comments) == 0 { // the built-in comment is tied to the OID
		commented := *e
		commented.SetComment(catalog.Comment{Text: "standard public schema"})
		img.Entries[e.OID] = &commented
	}
	for _, id := range slices.Sorted(snap.TablesByOID.Keys()) {
		if t := snap.TablesByOID.Get(id); img.Entries[t.Schema] != nil && !isSystemSchema(t.Schema) {
			img.Tables = append(img.Tables, withoutBuilds(t))
			addEntry(id, catalog.TableClass)
		}
	}
	for _, id := range slices.Sorted(snap.Definitions.Keys()) {
		if d := snap.Definitions.Get(id); img.Entries[container(d)] != nil || isSystemSchema(d.Schema) {
			img.Definitions = append(img.Definitions, d)
			addEntry(id, d.Class)
		}
	}
	for _, p := range snap.Policies {
		addEntry(p.OID, catalog.PlacementPolicyClass)
	}
	img.Partitions = partitionLimits(snap)
	return img
}

// container returns the schema of a definition, or the database of a publication.
func container(d *catalog.Definition) object.OID { return d.FullName().Schema }

// HasTables reports whether a backup of the whole cluster would contain any table or view. Temporary tables and the
// tables of an unfinished restore do not count.
func HasTables(snap *catalog.Snapshot) bool { return len(newImage(snap, "").Tables) > 0 }

// isSystemSchema reports whether a schema is one that all databases share. Such a schema can hold extensions.
func isSystemSchema(id object.OID) bool {
	return id != 0 && id < catalog.FirstOID && id != catalog.PublicSchema
}

// isPermanent reports whether s belongs to one database and outlives sessions.
func isPermanent(s *catalog.Schema) bool {
	return !isSystemSchema(s.ID) && !strings.HasPrefix(s.Name, catalog.TemporaryPrefix)
}

// withoutBuilds returns t as it would be if its unfinished builds were rolled back. Existing rows may violate them.
func withoutBuilds(t *catalog.Table) *catalog.Table {
	d := *t
	d.Indexes = slices.DeleteFunc(slices.Clone(t.Indexes), func(x catalog.Index) bool { return x.Building })
	d.DropUnusedIndexStorage()
	d.ForeignKeys = slices.DeleteFunc(slices.Clone(t.ForeignKeys), func(k catalog.ForeignKey) bool { return k.Building && !k.NotValid })
	for i := range d.ForeignKeys {
		d.ForeignKeys[i].Building = false
	}
	return &d
}

// database returns the database with the given name, or nil if there is none.
func (img *image) database(name string) *catalog.Definition {
	if i := slices.IndexFunc(img.Databases, func(d *catalog.Definition) bool { return d.Name == name }); i >= 0 {
		return img.Databases[i]
	}
	return nil
}

// initialDatabase returns the initial database, or nil if the image lacks it.
func (img *image) initialDatabase() *catalog.Definition {
	if i := slices.IndexFunc(img.Databases, func(d *catalog.Definition) bool { return d.OID == catalog.Database }); i >= 0 {
		return img.Databases[i]
	}
	return nil
}

// describeDatabases returns the detail of an error about a database that the image lacks.
func (img *image) describeDatabases() string {
	var names []string
	for _, d := range img.Databases {
		names = append(names, `"`+d.Name+`"`)
	}
	return "The databases are: " + listNames(names) + "."
}

// listNames sorts names, and joins the first ones for a message.
func listNames(names []string) string {
	const maxNames = 50
	if slices.Sort(names); len(names) > maxNames {
		names = append(names[:maxNames], "...")
	}
	return strings.Join(names, ", ")
}

// only returns the part of the image that belongs to one database. Of the roles it keeps only the names and the default
// privileges in that database, and of the placement policies only those in use.
func (img *image) only(db *catalog.Definition) *image {
	part := &image{
		Databases: []*catalog.Definition{db}, Entries: map[object.OID]*catalog.Entry{db.OID: img.Entries[db.OID]},
		Partitions: img.Partitions, Positions: img.Positions, Rows: img.Rows, Placements: img.Placements,
	}
	keep := func(id object.OID) { part.Entries[id] = img.Entries[id] }
	policies := make(map[string]bool)
	for _, s := range img.Schemas {
		if s.Database == db.OID {
			part.Schemas = append(part.Schemas, s)
			policies[s.Placement.Policy] = true // the schema may have no table yet
			keep(s.ID)
		}
	}
	for _, t := range img.Tables {
		if part.Entries[t.Schema] != nil {
			part.Tables = append(part.Tables, t)
			policies[t.Placement.Policy] = true
			keep(t.OID)
		}
	}
	for _, d := range img.Definitions {
		if part.Entries[container(d)] != nil || isSystemSchema(d.Schema) {
			part.Definitions = append(part.Definitions, d)
			keep(d.OID)
		}
	}
	for _, p := range img.Policies {
		if policies[p.Name] {
			part.Policies = append(part.Policies, p)
			keep(p.OID)
		}
	}
	for _, r := range img.Roles {
		defaults := slices.DeleteFunc(slices.Clone(r.DefaultPrivileges), func(d catalog.DefaultPrivileges) bool {
			return catalog.DatabaseOrInitial(d.Database) != db.OID
		})
		part.Roles = append(part.Roles, catalog.Role{ID: r.ID, Name: r.Name, DefaultPrivileges: defaults})
	}
	part.Settings = slices.DeleteFunc(slices.Clone(img.Settings), func(s catalog.Setting) bool { return s.Database != db.Name })
	return part
}

// result summarizes the part of a backup that the image describes.
func (img *image) result(m *backup.Manifest) Result {
	r := Result{ID: m.ID, Bytes: m.Files.StoredSize()}
	for _, t := range img.Tables {
		if !t.IsView() {
			r.Tables, r.Rows = r.Tables+1, r.Rows+img.Rows[t.OID]
		}
	}
	return r
}

// imageExpansion is the approximate ratio of an image's memory to its size in JSON.
const imageExpansion = 5

// checkVersion rejects a backup that this binary cannot read, or that may contain something that the cluster's version
// does not allow yet.
func checkVersion(m *backup.Manifest, cluster *catalog.Cluster) error {
	return checkFormat("backup "+m.ID, m.Contents, cluster)
}

// checkFormat is checkVersion for the named backup or archive, whose contents are given in JSON. cluster may be nil.
func checkFormat(name string, contents []byte, cluster *catalog.Cluster) error {
	version := format.PeekVersion(contents, "format")
	if err := format.Check(name, version); err != nil {
		hint := "Upgrade through release " + format.BaselineRelease + ": restore the backup into a new cluster of that release, and take a new backup."
		if version > format.Supported().Max {
			hint = "Restore it with a newer ssmr-server."
		}
		return pgerror.New(pgerror.FeatureNotSupported, "%v", err).WithHint("%s", hint)
	}
	if cluster == nil {
		return nil
	}
	if err := cluster.Require(format.AllOf(version), "%s", name); err != nil {
		return err
	}
	return nil
}

// readJSONFile returns the text of a file, and charges the memory of its decoded form to held.
func readJSONFile(ctx context.Context, r *backup.Reader, name string, held *memory.Reservation) ([]byte, error) {
	for _, f := range r.Manifest.Files {
		if f.Name != name {
			continue
		}
		if f.Size > maxPayloadBytes {
			return nil, errDamaged(r, name, "it is too large")
		}
		if err := held.Add(ctx, imageExpansion*f.Size); err != nil {
			return nil, err
		}
	}
	file, err := r.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(file)
}

// readImage reads and validates the catalog of a backup, and charges its memory to held.
func readImage(ctx context.Context, r *backup.Reader, held *memory.Reservation) (*image, error) {
	text, err := readJSONFile(ctx, r, catalogFile, held)
	if err != nil {
		return nil, err
	}
	img := new(image)
	if err := format.Unmarshal(text, img); err != nil {
		return nil, errDamaged(r, catalogFile, "%.200v", err)
	}
	if !img.valid() {
		return nil, errDamaged(r, catalogFile, "its descriptors are inconsistent")
	}
	return img, nil
}
