package format

// Feature names something that a format version added. It is a struct so that a gate cannot be given a bare number. The
// zero Feature belongs to the baseline. See catalog.Cluster.Has and catalog.Cluster.Require.
type Feature struct{ version int }

// Every supported cluster has these features. Only the oracle's state machine checks them, because it may replay log entries
// that precede the cluster's upgrade to the baseline, and must get their original results.
var (
	QuickDDL       = Feature{10} // schema changes that skip the steps that have nothing to do
	TableLockModes = Feature{11} // PostgreSQL's eight modes
	ColocatedKeys  = Feature{12} // catalog.ForeignKey.Colocated
)

// LockReclaim lets transactions reclaim their row locks from a new leader. It adds the leader's note to the Raft log.
var LockReclaim = Feature{13}

// LoadBalancing adds catalog.Weights.Partitions and the setting auto_balance.
var LoadBalancing = Feature{13}

// GroupPins lets MOVE GROUP give a placement group a node. See catalog.Cluster.GroupPins.
var GroupPins = Feature{13}

// GroupBackups lets a backup hold one placement group. See backup.Source.Group.
var GroupBackups = Feature{13}

// GroupLimits adds catalog.Entry.Limits and command.Write.NoGrowth, and lets nodes report the work of limited placement groups.
var GroupLimits = Feature{13}

// ConcurrentIndexes lets an index be created and dropped while transactions write its table. See catalog.IndexPhase.
var ConcurrentIndexes = Feature{13}

// DiskNotices lets a node tell the others that its disk is full.
var DiskNotices = Feature{13}

// ChosenRevisions lets a transaction choose the revision of its writes, so that it knows their xmin before it commits.
var ChosenRevisions = Feature{13}

// DatabaseIsolation adds catalog.Table.Database, and divides the change log, its consumers and the queues of notifications among
// the databases.
var DatabaseIsolation = Feature{13}

// DomainsCheckedOnce adds catalog.CheckConstraint.Untested, catalog.DefaultExpr.HasDomain and expr.RoutineCall.Domains.
var DomainsCheckedOnce = Feature{13}

// RestorePieces lets a restore send a large commit to the oracle in several log entries.
var RestorePieces = Feature{13}

// PostponedRestoreAborts lets the oracle ignore the abort of a restore while a change of the schemas is prepared.
var PostponedRestoreAborts = Feature{13}

// ReadsOfHeldTables lets a backup read a table that has an uncommitted schema change. See command.Read.Descriptor.
var ReadsOfHeldTables = Feature{13}

// Jobs lets a session report all builds of its statement, and lets CANCEL JOB address one statement of a session.
var Jobs = Feature{13}

// WaitEvents lets a session report what it is waiting for, other than locks.
var WaitEvents = Feature{13}

// UnneededRows lets a partition skip the rows of an OFFSET, and apply a limit to each key of a read. See command.Read.Unneeded.
var UnneededRows = Feature{13}

// SharedStatistics lets nodes exchange table statistics, and lets a job renew them.
var SharedStatistics = Feature{13}

// ReservedRanges lets a bulk load write in place into a table that has rows. See command.BulkPart.ReservesRange.
var ReservedRanges = Feature{13}

// PackedSortKeys lets a collated index store shorter sort keys. See collatefn.PackedVersion.
var PackedSortKeys = Feature{13}

// GroupUsage lets partitions store and list the sizes of placement groups, and lets nodes report the work that they have done
// for each. See command.CountGroups.
var GroupUsage = Feature{13}

// ReviewedSpreading lets the server undo automatic spreading. See catalog.AutoSpread.Baseline.
var ReviewedSpreading = Feature{13}

// AwaitedColumns allows catalog.Placement.AwaitedColumns.
var AwaitedColumns = Feature{13}

// DroppedKeys lets a table keep following a foreign key that a user has dropped. See catalog.ForeignKey.DroppedName.
var DroppedKeys = Feature{13}

// HashedKeys allows catalog.Index.HashedKeys.
var HashedKeys = Feature{13}

// RowsRead lets partitions and delegates report the rows that a statement has examined. See command.Write.CountsFiltered.
var RowsRead = Feature{13}

// UnicodeIndexKeys lets partitions convert the case of all characters in an index key. See catalog.IndexKey.FoldsUnicode.
var UnicodeIndexKeys = Feature{13}

// PointType adds the type point with its functions and operators.
var PointType = Feature{13}

// ExtensionTypes adds the extensions hstore, ltree and vector, and catalog.Index.Options.
var ExtensionTypes = Feature{13}

// RangeTypes adds the built-in ranges and multiranges, with their functions and operators.
var RangeTypes = Feature{13}

// ExclusionConstraints adds catalog.IndexKey.Excludes.
var ExclusionConstraints = Feature{13}

// InquiryFunctions adds has_parameter_privilege, and the functions that return one column of pg_stat_all_tables.
var InquiryFunctions = Feature{13}

// UnnamedSubqueries allows a subquery in FROM that has no alias.
var UnnamedSubqueries = Feature{13}

// StableGeneratedCasts lets the conversion of a generated value to its column's type depend on the session's settings.
var StableGeneratedCasts = Feature{13}

// TypePrivileges allows access control lists and default privileges for TypeClass.
var TypePrivileges = Feature{13}

// StatisticsObjects adds catalog.Definition.Statistics.
var StatisticsObjects = Feature{13}

// Subtables adds PARTITION BY and INHERITS, with their functions. See catalog.Division and catalog.Subtable.
var Subtables = Feature{13}

// IndexParameters adds catalog.Table.KeyOptions, and allows catalog.Index.Options for the built-in access methods.
var IndexParameters = Feature{13}

// UnloggedTables adds catalog.Table.Unlogged.
var UnloggedTables = Feature{13}

// OrderedChanges adds command.Effect.Order, which partitions stage and record in the change log.
var OrderedChanges = Feature{13}

// LogicalMessages adds pg_logical_emit_message. Partitions record the rows of catalog.MessageTable without storing them.
var LogicalMessages = Feature{13}

// TransactionIDs adds the type xid8, pg_current_xact_id, and the functions that describe a standby.
var TransactionIDs = Feature{13}

// MovedExtensions adds ALTER EXTENSION ... SET SCHEMA.
var MovedExtensions = Feature{13}

// EmptyEnumLabels allows the empty string as a label of an enum.
var EmptyEnumLabels = Feature{13}

// RowTypeComments adds catalog.RowTypeComment.
var RowTypeComments = Feature{13}

// BoundDefinitions stores views, policies, defaults and standard bodies in their bound form.
var BoundDefinitions = Feature{14}

// EveryChange records each change of each statement for the publications that cover its table.
var EveryChange = Feature{14}

// LibcCollations lets a collation of the provider libc sort as glibc does.
var LibcCollations = Feature{14}

// CollatedJSON lets collation_keys take a jsonb value.
var CollatedJSON = Feature{14}

// CaseRules adds catalog.Collation.CType and the variants of the text functions for languages.
var CaseRules = Feature{14}

// SystemSchemaGrants lets each database have its own privileges on the system schemas.
var SystemSchemaGrants = Feature{14}

// CopiedDomains adds catalog.ColumnDomain.Copied.
var CopiedDomains = Feature{14}

// LocaleFormats adds datum.Format.Currency and ForeignNames.
var LocaleFormats = Feature{14}

// StableCopyMarkers adds command.Depart.OmitsStall.
var StableCopyMarkers = Feature{14}

// OrderedSchemaJobs makes the oracle delay a change that concerns the same objects or placement group name as an unpublished job.
var OrderedSchemaJobs = Feature{14}

// WatchedSenders makes a node tell the others for which databases it may commit notifications.
var WatchedSenders = Feature{14}

// SharedTables adds catalog.Table.Shared.
var SharedTables = Feature{14}

// AllAccents adds catalog.Definition.AllAccents, and the variants of the functions of unaccent that it selects.
var AllAccents = Feature{14}

// LockLeases makes a claim of table locks wait for the lease of a node that does not respond.
var LockLeases = Feature{14}

// LargeCatalogs sends and saves changes of the catalog in pieces, lists only the changed schemas in them, and replaces the caps
// on tables, schemas and definitions with a memory budget. It adds command.TableBatch, and requests for the sizes of some tables.
var LargeCatalogs = Feature{14}

// DomainReferences lets a column refer to the constraints of its domain instead of copying them. It adds
// catalog.ColumnDomain.Epoch and catalog.Domain.Validations.
var DomainReferences = Feature{14}

// StoredLabels lets an enum value keep its stored label when it is renamed. It adds catalog.EnumValue.Stored, and the renamed
// values in command.EvalContext.Format.
var StoredLabels = Feature{14}

// ExtendedComposites lets stored values keep their fields when their composite type gains or renames an attribute. It adds
// catalog.Composite.Extended, and the function current_fields.
var ExtendedComposites = Feature{14}

// AllOf returns the Feature that stands for everything in a version that is known only at run time, such as a backup's.
func AllOf(version int) Feature { return Feature{version} }

// Version returns the format version that added f, or 0 if the baseline has it.
func (f Feature) Version() int { return f.version }
