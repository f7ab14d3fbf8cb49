package state

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/pgerror"
	"github.com/ssmr/ssmr/oracle/codec"
)

// SchemaRequest requests a schema change. Exactly one of its pointer fields is set.
type SchemaRequest struct {
	Request     RequestID                      `json:"request"`
	Create      *catalog.TableSpec             `json:"create,omitempty"`
	Alter       *catalog.TableChange           `json:"alter,omitempty"`
	Drop        *catalog.DropRequest           `json:"drop,omitempty"`
	Truncate    *catalog.TruncateRequest       `json:"truncate,omitempty"`
	Policy      *catalog.PlacementPolicyChange `json:"policy,omitempty"`
	Partition   *catalog.PartitionChange       `json:"partition,omitempty"`
	Sequence    *catalog.SequenceRestart       `json:"sequence,omitempty"`
	Roles       *catalog.RoleChange            `json:"roles,omitempty"`
	Entries     *catalog.EntryChange           `json:"entries,omitempty"`
	Schema      *catalog.SchemaChange          `json:"schema,omitempty"`
	Definitions *catalog.DefinitionChange      `json:"definitions,omitempty"`
	Claim       *ClaimRequest                  `json:"claim,omitempty"`
	Prepare     *PreparedChanges               `json:"prepare,omitempty"`
	Group       *catalog.PlacementGroupChange  `json:"placement_group,omitempty"`
}

// Command validates the request and returns its log command.
func (m *SchemaRequest) Command() (Command, error) {
	c := m.unchecked()
	return c, checkCommand(c)
}

func (m *SchemaRequest) unchecked() Command {
	switch {
	case m.Create != nil:
		return &CreateTable{Request: m.Request, Spec: *m.Create}
	case m.Alter != nil:
		return &alterTable{Request: m.Request, Change: *m.Alter}
	case m.Drop != nil:
		return &dropTables{Request: m.Request, Drop: *m.Drop}
	case m.Truncate != nil:
		return &truncateTables{Request: m.Request, Truncate: *m.Truncate}
	case m.Policy != nil:
		return &changePolicy{Request: m.Request, Change: *m.Policy}
	case m.Partition != nil:
		return &changePartition{Request: m.Request, Change: *m.Partition}
	case m.Group != nil:
		return &changePlacementGroup{Request: m.Request, Change: *m.Group}
	case m.Sequence != nil:
		return &restartSequence{Request: m.Request, Restart: *m.Sequence}
	case m.Roles != nil:
		return &changeRoles{Request: m.Request, Change: *m.Roles}
	case m.Entries != nil:
		return &changeEntries{Request: m.Request, Change: *m.Entries}
	case m.Schema != nil:
		return &changeSchema{Request: m.Request, Change: *m.Schema}
	case m.Definitions != nil:
		return &changeDefinitions{Request: m.Request, Change: *m.Definitions}
	case m.Claim != nil:
		return &claimForCatalogTxn{Request: m.Request, Claim: *m.Claim}
	case m.Prepare != nil:
		return &prepareCatalogTxn{Request: m.Request, Preparation: *m.Prepare}
	}
	return nil
}

// checkCommand rejects schema changes that the state machine cannot apply. It runs before a command is proposed and
// again when the command is decoded from the log.
func checkCommand(c Command) error {
	switch c := c.(type) {
	case nil:
		return codec.ErrMalformed
	case *CreateTable:
		return cmp.Or(checkTable(c.Spec.Table), checkComments(catalog.TableClass, c.Spec.Comments))
	case *alterTable:
		return checkTable(c.Change.Table)
	case *dropTables:
		return cmp.Or(checkEntries(&catalog.EntryChange{Set: c.Drop.Entries}), checkRoles(&catalog.RoleChange{Set: c.Drop.Roles}))
	case *changePolicy:
		return checkPolicy(&c.Change)
	case *changePartition:
		return checkLimits(&c.Change.Limits)
	case *changeRoles:
		return checkRoles(&c.Change)
	case *changeEntries:
		return checkEntries(&c.Change)
	case *changeSchema:
		return checkSchema(&c.Change)
	case *changeDefinitions:
		return checkDefinitions(&c.Change)
	case *claimForCatalogTxn:
		return checkClaim(&c.Claim)
	case *prepareCatalogTxn:
		return checkPreparation(&c.Preparation)
	}
	return nil
}

// maxPublishedBytes limits the size of the descriptors in one request. Its log entry should take no more than tens of milliseconds
// to apply.
const maxPublishedBytes = 1 << 20

// maxRestoreStepBytes replaces maxPublishedBytes for a restore, for a piece with one large item, and for the request that follows
// pieces. That request lists the transaction's private sequences and discarded tables.
const maxRestoreStepBytes = 16 << 20

// CheckSize rejects a request whose encoded size is too large for one log entry. A request that changes only one
// table, one role or one catalog entry is exempt, because each of those has its own size limit.
func (m *SchemaRequest) CheckSize(bytes int) error {
	switch {
	case bytes <= maxPublishedBytes, m.Create != nil, m.Alter != nil, m.Entries != nil && len(m.Entries.Set) == 1,
		m.Roles != nil && len(m.Roles.Set)+len(m.Roles.Drop) == 1:
		return nil
	case m.Prepare != nil && bytes <= maxRestoreStepBytes && (m.Prepare.Restore != NoRestore || m.Prepare.Pieces > 0):
		return nil
	case m.Prepare != nil && m.Prepare.Restore != NoRestore:
		return pgerror.New(pgerror.ProgramLimitExceeded, "too many schemas, roles and settings for one restore: %d bytes", bytes).
			WithDetail("The limit is %d bytes.", maxRestoreStepBytes).WithHint("Finalize the upgrade of the cluster, or restore the databases one by one.")
	case m.Prepare != nil:
		return pgerror.New(pgerror.ProgramLimitExceeded, "too many schema changes in one transaction: %d bytes of descriptors", bytes).
			WithHint("Finalize the upgrade of the cluster, or split the changes into several transactions.")
	}
	return NeedsTransaction(pgerror.New(pgerror.ProgramLimitExceeded, "too many schema changes in one statement: %d bytes of descriptors", bytes).
		WithDetail("A statement can change at most %d bytes, which is enough for the privileges and comments of a few thousand tables.", maxPublishedBytes).
		WithHint("Split the objects across several statements."))
}

// NeedsTransaction makes err match catalog.ErrNeedsTransaction.
func NeedsTransaction(err *pgerror.Error) error {
	return fmt.Errorf("%w (%w)", err, catalog.ErrNeedsTransaction)
}

// checkTable rejects table descriptors that the state machine cannot use.
func checkTable(t *catalog.Table) error {
	if t == nil || t.Name == "" || len(t.PrimaryKey) == 0 {
		return pgerror.New(pgerror.InternalError, "table descriptor is incomplete")
	}
	for _, c := range t.PrimaryKey {
		if c < 0 || c >= len(t.Columns) {
			return pgerror.New(pgerror.InternalError, "primary key refers to column %d, but the table has %d columns", c, len(t.Columns))
		}
	}
	for _, c := range t.Placement.Columns {
		if c < 0 || c >= len(t.PrimaryKey) {
			return pgerror.New(pgerror.InternalError, "placement refers to key column %d, but the primary key has %d columns", c, len(t.PrimaryKey))
		}
	}
	if g := &t.Placement.Group; g.Columns < 0 || g.Columns > len(t.PrimaryKey) || g.Columns > 0 && g.Name == "" {
		return pgerror.New(pgerror.InternalError, "invalid placement group with %d of %d primary key columns", g.Columns, len(t.PrimaryKey))
	}
	if n := t.Rules.RegionKey; n < 0 || n > cmp.Or(t.Placement.Group.Columns, len(t.PrimaryKey)) {
		return pgerror.New(pgerror.InternalError, "region refers to key column %d, which does not determine the location", n)
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.InGroup && !t.Follows() && !t.HasGroupColumns(x) {
			return pgerror.New(pgerror.InternalError, "key of an index stored in placement groups does not determine the group")
		}
	}
	return nil
}

// MaxClaim limits the names and tables in one claim. It also limits the OIDs until the cluster has format.LargeCatalogs.
const MaxClaim = 1 << 16

// maxClaimedOIDs limits the OIDs in one claim. One step needs consecutive OIDs, so its claim for them cannot be split.
const maxClaimedOIDs = 16 * MaxClaim

// checkClaim rejects claims that are malformed or too large to store.
func checkClaim(c *ClaimRequest) error {
	if c.Txn.IsZero() || c.OIDs > maxClaimedOIDs || c.Versions > 64*MaxClaim || len(c.Names)+len(c.Tables) > MaxClaim {
		return errLargeClaim()
	}
	return nil
}

func errLargeClaim() *pgerror.Error {
	return pgerror.New(pgerror.ProgramLimitExceeded, "too many schema changes in one statement of a transaction")
}

func checkPreparation(p *PreparedChanges) error {
	if p.Delta == nil || p.Txn.IsZero() || p.Delta.Version != p.Delta.Base { // the delta must be computed from its stated base catalog
		return codec.ErrMalformed
	}
	for _, t := range p.Delta.Tables {
		if err := checkTable(t); err != nil {
			return err
		}
	}
	switch {
	case p.Delta.Cluster != nil, slices.Contains(p.Delta.Entries, nil), slices.Contains(p.Delta.Definitions, nil), p.Restore != NoRestore && p.Decision != 0:
		return codec.ErrMalformed
	case p.Restore == RestoreCommit, p.IsPiece():
		return checkRestoreCommit(p.Delta)
	case len(p.Delta.Slots) > 0 || p.Delta.Policies != nil:
		return codec.ErrMalformed
	}
	return nil
}
