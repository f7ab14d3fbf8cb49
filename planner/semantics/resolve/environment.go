package resolve

import (
	"github.com/ssmr/ssmr/internal/catalog"
	"github.com/ssmr/ssmr/internal/object"
	"github.com/ssmr/ssmr/planner/plans/plan"
)

// Environment holds the catalog and the state of the session that decide what a name means.
type Environment struct {
	Catalog *catalog.Snapshot
	// Database is the database name that a three-part name must start with. If it is empty, any name is accepted.
	Database string
	// SearchPath lists the schemas in which unqualified names are looked up, in order; nil means pg_catalog and public.
	SearchPath []object.OID
	// TempSchema is the name of the schema that pg_temp refers to. The schema need not exist yet.
	TempSchema string
	// Role is the role that the statement runs as, which owns any objects that the statement creates.
	Role object.RoleID
	// Notice sends a notice to the client during planning. Notices are not repeated when a cached plan is reused.
	// If Notice is nil, they are discarded.
	Notice func(plan.Notice)
}
