package format

// Feature names something that a format version added. It is a struct so that a gate cannot be given a bare number. The
// zero Feature is in every version. See catalog.Cluster.Has and catalog.Cluster.Require.
type Feature struct{ version int }

// A node serves only a cluster that has these features. Only its replicas check them, because they run before the cluster is
// raised to ServedVersion, and may replay older log entries, which must get their original results.
var (
	QuickDDL       = Feature{10} // schema changes that skip the steps that have nothing to do
	TableLockModes = Feature{11} // PostgreSQL's eight modes
	ColocatedKeys  = Feature{12} // catalog.ForeignKey.Colocated

	LockReclaim            = Feature{13} // the leader's note in the Raft log, from which transactions reclaim their row locks
	GroupUsage             = Feature{13} // the stored sizes of placement groups; see command.CountGroups
	DatabaseIsolation      = Feature{13} // catalog.Table.Database, and a change log that is divided among the databases
	RestorePieces          = Feature{13} // the commit of a restore in several log entries
	PostponedRestoreAborts = Feature{13} // the oracle ignores the abort of a restore while a change of the schemas is prepared
)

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

// UpgradeBarrier adds catalog.Cluster.OldEntries, and the requests with which finalization clears it.
var UpgradeBarrier = Feature{14}

// FrozenSortKeys makes the partitions compute the sort keys of a collated index. See collatefn.FrozenVersion.
var FrozenSortKeys = Feature{14}

// RivalLookups adds command.IndexLookup.Rivals.
var RivalLookups = Feature{14}

// NodeWaits adds the request for the waits in all partitions that a node leads.
var NodeWaits = Feature{14}

// DelegatedRoutines lets a delegated statement run functions and triggers.
var DelegatedRoutines = Feature{14}

// NodeCapacity records the load that a node can carry; see catalog.Weights.
var NodeCapacity = Feature{14}

// Claims lets a unique index have entries without rows; see catalog.Table.HasClaims. It also adds command.Write.NoWait.
var Claims = Feature{14}

// AllOf returns the Feature that stands for everything in a version that is known only at run time, such as a backup's.
func AllOf(version int) Feature { return Feature{version} }

// Version returns the format version that added f, or 0 for the zero Feature.
func (f Feature) Version() int { return f.version }
