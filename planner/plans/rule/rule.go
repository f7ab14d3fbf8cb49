package rule

import "slices"

// Rule names one optional optimization.
type Rule uint8

// The rules. Each comment says what happens if the rule fires.
const (
	// The binder.

	InlineFunction   Rule = iota // an SQL function that is one expression is replaced by it
	InlineQuery                  // a set-returning SQL function in FROM is replaced by its query
	InlineTrigger                // a trigger that only sets timestamps becomes an assignment
	SubqueryAsList               // IN (VALUES ...) and IN (SELECT unnest(...)) become lists
	PruneSubtables               // the subtables that cannot have a matching row are not read
	PushDownWrite                // the partitions evaluate an UPDATE or DELETE without a query
	PushDownUpsert               // the partitions evaluate ON CONFLICT DO UPDATE
	OmitImpliedCheck             // an UPDATE does not check a new row against a policy whose columns keep their values

	// Conditions.

	NormalizeCondition  // a condition is brought into normal form
	DecideCondition     // the terms and branches that constants or parameters decide are removed
	ExpandRowKey        // a condition on ctid becomes one on the key columns
	FactorOr            // the terms that all branches of an OR share are extracted
	DeriveFromOr        // an OR over several relations implies a condition on each
	DeriveFromEquality  // a condition on a column is copied to the columns that equal it
	DetectContradiction // a relation whose conditions contradict each other is not read
	CopyOneTimeFilter   // a condition that is the same for all rows is tested before each scan
	PushDownCondition   // a condition moves below joins, and into the scan of its table
	PushIntoSubquery    // a condition moves into a subquery, a set operation or a window's input
	HavingToWhere       // a term of HAVING without aggregates moves to WHERE
	FilterToWhere       // the correlated FILTER of all aggregates is copied to WHERE
	RestrictFullJoin    // a condition on a USING column filters both sides of a full join

	// Subqueries.

	PullUpSubquery      // a subquery in FROM is merged into the enclosing query
	InlineCTE           // a WITH query is planned at its reference
	SimplifyExists      // the query of an EXISTS gets the limit of one row in place of its own
	SemiJoin            // EXISTS, NOT EXISTS and IN become joins
	ReverseSemiJoin     // a semi-join starts with the distinct keys of its right side
	ListSubqueryInOr    // IN or EXISTS in a branch of an OR becomes a list of keys, so that each branch can use an index
	UnnestAggregate     // a comparison with a correlated aggregate becomes an inner join
	Decorrelate         // a correlated subquery in an expression becomes a left join
	DecorrelateLateral  // a LATERAL aggregate becomes a left join
	RemoveUnusedColumns // a subquery does not compute the columns that nothing reads
	RemoveUnusedJoin    // a left join on a unique key is removed if nothing reads its columns
	LeftToAntiJoin      // a left join whose matches are discarded becomes an anti-join
	SimplifyOuterJoin   // an outer join whose NULL-extended rows are discarded becomes an inner join

	// Access paths.

	KeyAccess           // conditions on the primary key select keys or key ranges
	LocalIndex          // a scan uses a local index
	PartialIndex        // a scan uses an index whose predicate its conditions imply
	InvertedIndex       // a scan uses an inverted index
	GlobalIndex         // a scan uses a global index
	IndexUnion          // each branch of an OR uses an index of its own
	ScanUnion           // an OR of key ranges and index lookups becomes two scans
	RivalIndexes        // the partitions choose among indexes, if a key depends on the session
	ParentKeys          // a foreign key's value selects the placement group of the parent
	JoinedGroup         // a table inherits the placement group of a table that it is joined with
	CatalogLookup       // a system catalog is read through an access path
	RememberIndexChoice // the index that was chosen for the same conditions is used again

	// Joins.

	ReorderJoins       // estimates decide the order of inner joins, and which side is hashed
	TransitiveEquality // a = b and b = c let a be joined with c first
	HashJoin           // a join hashes its keys; see also enable_hashjoin
	MergeJoin          // a join merges ordered inputs; see also enable_mergejoin
	NestedLoop         // a join searches its right side for the left rows by any of the next six rules; see also enable_nestloop
	LookupJoin         // a join fetches right rows by their primary keys
	IndexJoin          // a join fetches right rows through an index
	MinMaxJoin         // a join reads one row of each group for min or max
	FilteredScanJoin   // a join sends the keys of a few left rows to a scan
	ParameterizedJoin  // a join passes values of the left rows to any right side
	ComputedLookupJoin // a join searches a computed relation for each left row
	BatchParameters    // a parameterized join serves several left rows at once
	SwitchToFullScan   // a join that has made too many lookups reads its whole right side
	LimitMatches       // a lookup returns only the first matches of each key
	Materialize        // a relation that is searched for each outer row is hashed once
	SubqueryKey        // a join key that contains a subquery is computed below the join
	BloomFilter        // the partitions skip the rows that a join's other side cannot match
	ReadRightFirst     // a join reads a cheap right side first, in case it is empty
	ColocatedJoin      // the partitions join their own rows

	// Aggregation, order and limits.

	PushDownQuery          // the partitions compute the select list of a query over one table
	PushDownAggregate      // the partitions compute partial aggregates
	PushDownUnionAggregate // the scans of a UNION ALL compute partial aggregates
	PushDownDistinct       // the partitions remove their own duplicates
	PushDownOrder          // the partitions order and limit their rows
	PushDownOffset         // a partition skips the rows of OFFSET
	PageOfKeys             // the partitions send only the keys of the rows that a large OFFSET skips
	ShareLimit             // each partition is first asked for its share of a limit
	IndexOrder             // an index provides the order of a scan
	MinMax                 // min and max read one end of a key range
	UseInputOrder          // sorts, grouping and DISTINCT use the order that their input has
	RemoveConstantSortKeys // the sort keys that are the same for all rows are removed
	PostponeProjection     // subqueries in the select list are evaluated after LIMIT
	LimitSubquery          // a limit moves into a subquery or the branches of a UNION
	RowGoal                // a query with a limit reads only the first rows of one relation
	BindSingleRow          // the only row of a table bounds the scan of another
	MergeUnion             // the branches of a UNION ALL are read lazily and merged
	StopWindowEarly        // a window ends once a condition such as row_number() <= 10 has failed

	// The executor.

	BatchScan       // a correlated scan reads the rows of many outer rows at once
	CacheResult     // a correlated subquery or LATERAL item is not run again for the same arguments
	HashSubquery    // the rows of an uncorrelated IN subquery are hashed
	DirectExecution // a statement on one key calls a leader on this node; see also ssmr.direct_execution
	Program         // a short query runs as a program on a replica of this node; see also ssmr.direct_execution
	HomePartition   // a scan asks only the partition that normally has its rows
	LocalAttempt    // a statement first runs in a guessed placement group
	GroupHint       // the placement group of a primary key is guessed
	RowHint         // the row of a unique key is guessed
	UnpinnedReads   // a few keys are read without a snapshot, and validated afterwards
	AtomicCreate    // an INSERT places and creates its rows in one step
	Claim           // an index entry in another Raft group takes no part in the commit
	Delegation      // a statement runs on the node that has its rows

	// The plan cache.

	CachePlan   // a plan is used again
	SharePlan   // statements that differ only in their literals share a plan
	PlanVariant // a statement has different plans for different parameter values

	count
)

var names = [count]string{
	InlineFunction:         "InlineFunction",
	InlineQuery:            "InlineQuery",
	InlineTrigger:          "InlineTrigger",
	SubqueryAsList:         "SubqueryAsList",
	PruneSubtables:         "PruneSubtables",
	PushDownWrite:          "PushDownWrite",
	PushDownUpsert:         "PushDownUpsert",
	OmitImpliedCheck:       "OmitImpliedCheck",
	NormalizeCondition:     "NormalizeCondition",
	DecideCondition:        "DecideCondition",
	ExpandRowKey:           "ExpandRowKey",
	FactorOr:               "FactorOr",
	DeriveFromOr:           "DeriveFromOr",
	DeriveFromEquality:     "DeriveFromEquality",
	DetectContradiction:    "DetectContradiction",
	CopyOneTimeFilter:      "CopyOneTimeFilter",
	PushDownCondition:      "PushDownCondition",
	PushIntoSubquery:       "PushIntoSubquery",
	HavingToWhere:          "HavingToWhere",
	FilterToWhere:          "FilterToWhere",
	RestrictFullJoin:       "RestrictFullJoin",
	PullUpSubquery:         "PullUpSubquery",
	InlineCTE:              "InlineCTE",
	SimplifyExists:         "SimplifyExists",
	SemiJoin:               "SemiJoin",
	ReverseSemiJoin:        "ReverseSemiJoin",
	ListSubqueryInOr:       "ListSubqueryInOr",
	UnnestAggregate:        "UnnestAggregate",
	Decorrelate:            "Decorrelate",
	DecorrelateLateral:     "DecorrelateLateral",
	RemoveUnusedColumns:    "RemoveUnusedColumns",
	RemoveUnusedJoin:       "RemoveUnusedJoin",
	LeftToAntiJoin:         "LeftToAntiJoin",
	SimplifyOuterJoin:      "SimplifyOuterJoin",
	KeyAccess:              "KeyAccess",
	LocalIndex:             "LocalIndex",
	PartialIndex:           "PartialIndex",
	InvertedIndex:          "InvertedIndex",
	GlobalIndex:            "GlobalIndex",
	IndexUnion:             "IndexUnion",
	ScanUnion:              "ScanUnion",
	RivalIndexes:           "RivalIndexes",
	ParentKeys:             "ParentKeys",
	JoinedGroup:            "JoinedGroup",
	CatalogLookup:          "CatalogLookup",
	RememberIndexChoice:    "RememberIndexChoice",
	ReorderJoins:           "ReorderJoins",
	TransitiveEquality:     "TransitiveEquality",
	HashJoin:               "HashJoin",
	MergeJoin:              "MergeJoin",
	NestedLoop:             "NestedLoop",
	LookupJoin:             "LookupJoin",
	IndexJoin:              "IndexJoin",
	MinMaxJoin:             "MinMaxJoin",
	FilteredScanJoin:       "FilteredScanJoin",
	ParameterizedJoin:      "ParameterizedJoin",
	ComputedLookupJoin:     "ComputedLookupJoin",
	BatchParameters:        "BatchParameters",
	SwitchToFullScan:       "SwitchToFullScan",
	LimitMatches:           "LimitMatches",
	Materialize:            "Materialize",
	SubqueryKey:            "SubqueryKey",
	BloomFilter:            "BloomFilter",
	ReadRightFirst:         "ReadRightFirst",
	ColocatedJoin:          "ColocatedJoin",
	PushDownQuery:          "PushDownQuery",
	PushDownAggregate:      "PushDownAggregate",
	PushDownUnionAggregate: "PushDownUnionAggregate",
	PushDownDistinct:       "PushDownDistinct",
	PushDownOrder:          "PushDownOrder",
	PushDownOffset:         "PushDownOffset",
	PageOfKeys:             "PageOfKeys",
	ShareLimit:             "ShareLimit",
	IndexOrder:             "IndexOrder",
	MinMax:                 "MinMax",
	UseInputOrder:          "UseInputOrder",
	RemoveConstantSortKeys: "RemoveConstantSortKeys",
	PostponeProjection:     "PostponeProjection",
	LimitSubquery:          "LimitSubquery",
	RowGoal:                "RowGoal",
	BindSingleRow:          "BindSingleRow",
	MergeUnion:             "MergeUnion",
	StopWindowEarly:        "StopWindowEarly",
	BatchScan:              "BatchScan",
	CacheResult:            "CacheResult",
	HashSubquery:           "HashSubquery",
	DirectExecution:        "DirectExecution",
	Program:                "Program",
	HomePartition:          "HomePartition",
	LocalAttempt:           "LocalAttempt",
	GroupHint:              "GroupHint",
	RowHint:                "RowHint",
	UnpinnedReads:          "UnpinnedReads",
	AtomicCreate:           "AtomicCreate",
	Claim:                  "Claim",
	Delegation:             "Delegation",
	CachePlan:              "CachePlan",
	SharePlan:              "SharePlan",
	PlanVariant:            "PlanVariant",
}

// String returns the name of the rule's constant.
func (r Rule) String() string { return names[r] }

// All returns all rules in ascending order.
func All() []Rule {
	all := make([]Rule, count)
	for i := range all {
		all[i] = Rule(i)
	}
	return all
}

// byName returns the rule with the given name, or false if there is none.
func byName(name string) (Rule, bool) {
	at := slices.Index(names[:], name)
	return Rule(at), at >= 0
}
