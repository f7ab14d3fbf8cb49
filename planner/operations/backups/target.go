package backups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
)

// target decides how an image fits into the cluster that it is restored to. Its checks run before the restore changes
// anything, and checkDatabases runs again for the catalog on which the restore commits.
type target struct {
	img *image
	// wholeCluster means that roles, global settings and partition options are restored too.
	wholeCluster bool
	// addsPartitions means that the restore creates the partitions of the image that the cluster lacks.
	addsPartitions  bool
	operator        string // the role that runs the restore
	initialDatabase string // the name of this cluster's initial database
	// toInitial is the database of the image that is restored into the initial database, or nil.
	toInitial *catalog.Definition
	// template is the database of this cluster that the image was taken from, or 0 if the image is from a backup.
	template object.OID
}

// existing returns the OID of the cluster's database that db is restored into, or 0 if the restore creates it.
func (t *target) existing(snap *catalog.Snapshot, db *catalog.Definition) object.OID {
	if db == t.toInitial {
		return catalog.Database
	}
	if d := snap.DatabaseNamed(db.Name); d != nil {
		return d.OID
	}
	return 0
}

// finalDatabases maps each schema of the renumbered image to the catalog.Table.Database of its tables.
func (t *target) finalDatabases(snap *catalog.Snapshot) map[object.OID]object.OID {
	databases, schemas := make(map[object.OID]object.OID), make(map[object.OID]object.OID)
	for _, db := range t.img.Databases {
		databases[db.OID] = cmp.Or(t.existing(snap, db), db.OID)
	}
	for _, s := range t.img.Schemas {
		schemas[s.ID] = databases[s.Database]
	}
	return schemas
}

// assignDatabases sets catalog.Table.Database, which the oracle cannot derive from a staged schema.
func (t *target) assignDatabases(snap *catalog.Snapshot) {
	final := t.finalDatabases(snap)
	for _, table := range t.img.Tables {
		table.Database = final[table.Schema]
	}
}

// checkDatabases fails unless each database that the restore fills is absent or empty. Restoring a whole cluster
// requires all databases to be empty.
func (t *target) checkDatabases(snap *catalog.Snapshot) error {
	if t.template != 0 {
		return checkCopy(snap, t.template, t.img.Databases[0].Name)
	}
	now := newImage(snap, t.initialDatabase)
	for _, db := range now.Databases {
		filled := slices.IndexFunc(t.img.Databases, func(d *catalog.Definition) bool { return t.existing(snap, d) == db.OID })
		if filled < 0 && !t.wholeCluster {
			continue
		}
		switch found := now.only(db).anyObject(); {
		case found == "" && filled >= 0 && !sameTextRules(db, t.img.Databases[filled]):
			return pgerror.New(pgerror.DuplicateDatabase, "database \"%s\" already exists with another collation than in the backup", db.Name).
				WithHint("Drop the database first, or restore it under another name. The initial database of a cluster always has the collation C.")
		case found == "":
		case t.wholeCluster:
			return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "cannot restore a whole cluster because this cluster is not empty").
				WithDetail("Database \"%s\" contains %s.", db.Name, found).
				WithHint("Start a new cluster, or use RESTORE DATABASE name AS new_name.")
		default:
			return pgerror.New(pgerror.DuplicateDatabase, "database \"%s\" already exists and is not empty", db.Name).
				WithDetail("It contains %s.", found).WithHint("Use RESTORE DATABASE name AS new_name, or drop the database first.")
		}
	}
	return nil
}

// sameTextRules reports whether two databases have the same order and letters. Indexes and stored expressions depend on both.
func sameTextRules(a, b *catalog.Definition) bool {
	x, y := cmp.Or(a.Collation, &catalog.Collation{}), cmp.Or(b.Collation, &catalog.Collation{})
	return x.Tag == y.Tag && x.CaseRules() == y.CaseRules()
}

// anyObject describes an object in the image that a new database would not have. It returns "" if there is none.
func (img *image) anyObject() string {
	if len(img.Tables) > 0 {
		return fmt.Sprintf("%s \"%s\"", img.Tables[0].Kind(), img.Tables[0].Name)
	}
	for _, d := range img.Definitions {
		if !isSystemSchema(d.Schema) {
			return fmt.Sprintf("%s \"%s\"", d.Class, d.SQLName())
		}
	}
	for _, s := range img.Schemas {
		if s.Name != "public" {
			return fmt.Sprintf("schema \"%s\"", s.Name)
		}
	}
	return ""
}

// counterpart returns the cluster's role that stands for a role of the image, or nil if there is none. The
// bootstrap role may have been renamed. Clients log in under that name, so restoring a whole cluster creates it.
func (t *target) counterpart(snap *catalog.Snapshot, r *catalog.Role) *catalog.Role {
	if t.template != 0 {
		return snap.RoleByID(r.ID)
	}
	named := snap.Role(r.Name)
	if object.OID(r.ID) >= catalog.FirstOID || r.ID == catalog.BootstrapRole && (named != nil || t.wholeCluster) {
		return named
	}
	return snap.RoleByID(r.ID)
}

// dropUnusedRoles removes the roles that nothing else in the image refers to.
func (img *image) dropUnusedRoles() {
	used := make(map[object.RoleID]bool)
	img.eachRoleReference(func(r *object.RoleID) { used[*r] = true })
	img.Roles = slices.DeleteFunc(img.Roles, func(r catalog.Role) bool { return !used[r.ID] && len(r.DefaultPrivileges) == 0 })
}

// checkPrerequisites reports all missing roles and unusable plugins in one error. It removes the placement policies
// that the cluster already has from the image.
func (t *target) checkPrerequisites(ctx context.Context, snap *catalog.Snapshot, policies Policies) error {
	var missing []string
	for i := range t.img.Roles {
		if r := &t.img.Roles[i]; !t.wholeCluster && t.counterpart(snap, r) == nil {
			missing = append(missing, fmt.Sprintf("Role \"%s\" does not exist.", r.Name))
		}
	}
	t.img.Policies = slices.DeleteFunc(t.img.Policies, func(p catalog.PlacementPolicy) bool {
		if !hasPolicy(snap, p.Name) {
			return false
		}
		delete(t.img.Entries, p.OID)
		return true
	})
	for _, p := range t.img.Policies {
		if err := policies.Check(ctx, p); err != nil {
			missing = append(missing, fmt.Sprintf("Placement policy \"%s\" needs plugin \"%s\": %s.", p.Name, p.Plugin, message(err)))
		}
	}
	if len(missing) == 0 {
		return nil
	}
	return pgerror.New(pgerror.UndefinedObject, "the backup needs roles or plugins that this cluster lacks").
		WithDetail("%s", strings.Join(missing, "\n")).WithHint("Create the roles, install the plugins on every node, and restore again.")
}

func hasPolicy(snap *catalog.Snapshot, name string) bool {
	return slices.ContainsFunc(snap.Policies, func(p catalog.PlacementPolicy) bool { return p.Name == name })
}

func message(err error) string {
	if e := pgerror.As(err); e != nil {
		return e.Message
	}
	return err.Error()
}

// partitions returns the partitions that the cluster has after the restore, with their options.
func (t *target) partitions(snap *catalog.Snapshot) []catalog.Partition {
	list := slices.Clone(snap.Partitions)
	for t.addsPartitions && len(list) < len(t.img.Partitions) {
		list = append(list, catalog.Partition{ID: list[len(list)-1].ID + 1})
	}
	for _, p := range t.img.Partitions {
		if i := slices.IndexFunc(list, func(own catalog.Partition) bool { return own.ID == p.ID }); i >= 0 && t.wholeCluster {
			if list[i].PartitionLimits = p.PartitionLimits; snap.Cluster.HasRegions() {
				list[i].RequireRegion()
			}
		}
	}
	return list
}

// partitionMap maps the partitions of a backup to those of the cluster, for one table.
type partitionMap map[object.PartitionID]object.PartitionID

// partitionMaps decides where the rows of a table go, for each region that they may require. The key is "" if the table
// requires no region. Rows stay in the partition with the same number if possible. Otherwise they go to a partition that
// the table's rules allow.
func (t *target) partitionMaps(snap *catalog.Snapshot, table *catalog.Table) (map[string]partitionMap, error) {
	allowed, regional := make(map[string][]object.PartitionID), table.Rules.RequiresRegion()
	var why string
	for _, p := range t.partitions(snap) {
		var region string
		if regional {
			region = p.Region()
		}
		p.Replicas = nil // the restore waits until they have moved
		reason, ok := snap.Cluster.Allows(table, "", &p)
		if !ok && t.wholeCluster && !snap.Cluster.IsDedicated(p.ID) { // the partition had these rows, whatever its other options are
			if _, ok = snap.Cluster.AllowsRegion(table, "", &p); !ok && !snap.Cluster.HasRegions() && table.Rules.RegionKey == 0 {
				region, ok = table.RegionOf(""), true
			}
		}
		if ok {
			allowed[region] = append(allowed[region], p.ID)
		} else {
			why = cmp.Or(why, reason)
		}
	}
	if len(allowed) == 0 && t.img.Rows[table.OID] > 0 { // an empty table may require labels that no partition has
		return nil, errNoPartition(table, why)
	}
	all := make(map[string]partitionMap)
	for region, list := range allowed {
		all[region] = make(partitionMap)
		for i, p := range t.img.Partitions {
			if all[region][p.ID] = p.ID; !slices.Contains(list, p.ID) {
				all[region][p.ID] = list[i%len(list)]
			}
		}
	}
	return all, nil
}

func errNoPartition(table *catalog.Table, why string) error {
	return pgerror.New(pgerror.ObjectNotInPrerequisiteState, "no partition of this cluster may hold the rows of table \"%s\"", table.Name).
		WithDetail("For example, %s.", why).
		WithHint("Use ALTER PARTITION to set the requirements and labels, or restore a backup of the whole cluster.")
}

// commitStep returns the step that makes the staged objects of the renumbered image visible in the catalog snap.
// newRoles holds the IDs of the roles that the restore creates.
func (t *target) commitStep(snap *catalog.Snapshot, newRoles map[object.RoleID]bool) (*catalog.StagingStep, error) {
	if err := t.checkDatabases(snap); err != nil {
		return nil, err
	}
	step := &catalog.StagingStep{Settings: snap.Settings}
	databases := make(map[object.OID]object.OID) // from the staged OID to the final Schema.Database
	for _, db := range t.img.Databases {
		databases[db.OID] = t.publishDatabase(snap, db, step)
	}
	for _, s := range catalog.SystemSchemas() {
		if e := t.img.Entries[s.ID]; e != nil && isSystemSchema(s.ID) {
			step.Entries = append(step.Entries, e)
		}
	}
	for _, d := range t.img.Definitions {
		if d.Publication != nil {
			final, p := *d, *d.Publication
			p.Database, final.Publication = catalog.DatabaseOrInitial(databases[p.Database]), &p
			d = &final
		}
		if d.Publication != nil || isSystemSchema(d.Schema) && snap.Definition(d.FullName()) == nil {
			step.Definitions, step.Entries = append(step.Definitions, d), append(step.Entries, t.img.Entries[d.OID])
		}
	}
	for _, p := range t.img.Policies {
		if !hasPolicy(snap, p.Name) {
			step.Policies, step.Entries = append(step.Policies, p), append(step.Entries, t.img.Entries[p.OID])
		}
	}
	final := t.finalDatabases(snap)
	for _, table := range t.img.Tables {
		if table.Database != 0 && table.Database != final[table.Schema] {
			return nil, pgerror.New(pgerror.SerializationFailure, "the target database was created, dropped or renamed during the restore")
		}
		p := &table.Placement
		if p.IsPlugin && !hasPolicy(snap, p.Policy) && !slices.ContainsFunc(step.Policies, func(added catalog.PlacementPolicy) bool { return added.Name == p.Policy }) {
			return nil, pgerror.New(pgerror.SerializationFailure, "placement policy \"%s\" was dropped during the restore", p.Policy)
		}
	}
	for _, s := range t.img.Settings {
		var failure *pgerror.Error
		if step.Settings, failure = (&catalog.SettingChange{Setting: s}).Apply(step.Settings); failure != nil {
			return nil, failure
		}
	}
	if t.wholeCluster {
		step.Partitions = t.partitions(snap)
	}
	var err error
	step.Roles, err = t.mergeRoles(snap, newRoles, databases)
	return step, err
}

// publishDatabase adds the changes for one database to step, and returns the database's value for Schema.Database. If
// the database exists, the staged schemas replace its empty public schema.
func (t *target) publishDatabase(snap *catalog.Snapshot, db *catalog.Definition, step *catalog.StagingStep) object.OID {
	entry := *t.img.Entries[db.OID]
	step.Entries = append(step.Entries, &entry)
	final := t.existing(snap, db)
	if final == 0 {
		step.Definitions = append(step.Definitions, db)
		return db.OID
	}
	if entry.OID = final; final == catalog.Database {
		final = 0
	}
	for s := range snap.Schemas.In(final) {
		if isPermanent(s) {
			step.RemovedSchemas = append(step.RemovedSchemas, s.ID)
			step.RemovedEntries = append(step.RemovedEntries, s.ID)
		}
	}
	for s := range snap.Schemas.In(db.OID) {
		published := *s
		published.Database = final
		step.Schemas = append(step.Schemas, published)
	}
	return final
}

// mergeRoles returns the cluster's roles after the restore. An existing role keeps its password, and the operator's
// also keeps its attributes, so that a restore cannot lock the operator out. Other roles must not keep theirs: an application that
// has reconnected early may have become a superuser as the cluster's first client.
func (t *target) mergeRoles(snap *catalog.Snapshot, newRoles map[object.RoleID]bool, databases map[object.OID]object.OID) ([]catalog.Role, error) {
	filled := slices.Collect(maps.Values(databases))
	roles := make(map[object.RoleID]catalog.Role)
	for _, r := range snap.Roles {
		kept := slices.DeleteFunc(slices.Clone(r.DefaultPrivileges), func(d catalog.DefaultPrivileges) bool { return slices.Contains(filled, d.Database) })
		if len(kept) < len(r.DefaultPrivileges) {
			r.DefaultPrivileges, r.Version = kept, changedVersion
		}
		roles[r.ID] = r
	}
	for _, restored := range t.img.Roles {
		r, exists := roles[restored.ID]
		switch {
		case newRoles[restored.ID] && snap.Role(restored.Name) == nil:
			r = restored
			r.DefaultPrivileges = nil
		case !exists:
			return nil, pgerror.New(pgerror.SerializationFailure, "role \"%s\" was created or dropped during the restore", restored.Name)
		case !t.wholeCluster && len(restored.DefaultPrivileges) == 0:
			continue // a new version would conflict with concurrent changes of the role
		default:
			if t.wholeCluster && r.Name != t.operator {
				r = withAttributesOf(r, restored)
			}
			r.Secret, r.Comment = cmp.Or(r.Secret, restored.Secret), cmp.Or(r.Comment, restored.Comment)
			for _, m := range restored.MemberOf {
				if !slices.ContainsFunc(r.MemberOf, func(own catalog.Membership) bool { return own.Role == m.Role }) {
					r.MemberOf = append(slices.Clip(r.MemberOf), m)
				}
			}
		}
		for _, d := range restored.DefaultPrivileges {
			d.Database = databases[d.Database]
			r.DefaultPrivileges = append(slices.Clip(r.DefaultPrivileges), d)
		}
		r.Version = changedVersion
		roles[r.ID] = r
	}
	return slices.SortedFunc(maps.Values(roles), func(a, b catalog.Role) int { return strings.Compare(a.Name, b.Name) }), nil
}

// withAttributesOf returns r with the attributes of another role.
func withAttributesOf(r, other catalog.Role) catalog.Role {
	other.ID, other.Name, other.Secret, other.Comment = r.ID, r.Name, r.Secret, r.Comment
	other.MemberOf, other.DefaultPrivileges = r.MemberOf, r.DefaultPrivileges
	return other
}

// changedVersion differs from the version of every role, so it makes the oracle store the role.
const changedVersion = 1<<64 - 1
