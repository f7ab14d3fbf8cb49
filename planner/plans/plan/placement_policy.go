package plan

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/sql/datum"
)

// ChangePlacementPolicy creates, alters or drops a placement policy that is implemented by a plugin. The plan's tag
// distinguishes CREATE, ALTER and DROP PLACEMENT POLICY.
type ChangePlacementPolicy struct {
	Change catalog.PlacementPolicyChange
	// Missing means that the policy does not exist and the statement has IF EXISTS. Execution then only sends
	// MissingPolicyNotice.
	Missing bool
}

// ChangePlacementGroup replaces the placement of all tables that share one set of placement groups.
type ChangePlacementGroup struct{ Change catalog.PlacementGroupChange }

// ChangePartition replaces the limits of a partition.
type ChangePartition struct{ Change catalog.PartitionChange }

// MissingPolicyNotice returns the notice that DROP PLACEMENT POLICY IF EXISTS sends if the policy does not exist.
func MissingPolicyNotice(policy string) Notice {
	return Notice{Code: "00000", Message: `placement policy "` + policy + `" does not exist, skipping`}
}

// PlacementHistory is the leaf stage of SHOW PLACEMENT HISTORY. It returns one row of HistoryColumns for each
// location that an object or placement group has had, oldest first. It is the only stage in its Query (see
// Query.IsPlacementHistory).
type PlacementHistory struct {
	Table  *catalog.Table
	Access *Access // satisfies IsSingleKey or SinglePartition
	// Index, if not nil, is the index of Table's primary key. Access then selects one of its entries, and the history
	// is that of the row's placement group.
	Index *catalog.Index
}

// HistoryColumns are the columns of PlacementHistory's rows.
var HistoryColumns = []VirtualColumn{
	{Name: "at", Type: datum.TimestampTZ},      // NULL if it was never placed and is in its home partition
	{Name: "from_partition", Type: datum.Int4}, // NULL if the object was new
	{Name: "to_partition", Type: datum.Int4},   //
	{Name: "by_user", Type: datum.Text},        // NULL if a policy moved it automatically
	{Name: "policy", Type: datum.Text},         // NULL if a user moved it manually
	{Name: "policy_version", Type: datum.Text}, // NULL without a policy
	{Name: "reason", Type: datum.Text},         // NULL if no reason was given
	{Name: "pinned", Type: datum.Bool},         // if true, no policy may move it
}

// Width implements Stage.
func (*PlacementHistory) Width() int { return len(HistoryColumns) }

func (*PlacementHistory) stage() {}

// IsPlacementHistory reports whether the query is SHOW PLACEMENT HISTORY. That query runs outside any transaction,
// and its command tag has no row count.
func (q *Query) IsPlacementHistory() bool {
	_, ok := q.Stage.(*PlacementHistory)
	return ok
}
