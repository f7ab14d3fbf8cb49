package ast

// AlterCluster is ALTER CLUSTER SET (...) | RESET (...).
type AlterCluster struct {
	Pos
	Reset   bool
	Options []Option // for RESET, the options have no values
}

// FinalizeUpgrade is ALTER CLUSTER FINALIZE UPGRADE.
type FinalizeUpgrade struct{ Pos }

// AlterNode is ALTER NODE <name> DRAIN | RESUME | DECOMMISSION.
type AlterNode struct {
	Pos
	Name   Ident
	Action string // "drain", "resume" or "decommission"
}

// MoveDatabase is MOVE DATABASE <name> TO NODE <node> | TO POLICY.
type MoveDatabase struct {
	Pos
	Name Ident
	Node *Ident // nil for TO POLICY
}

// CancelJob is CANCEL JOB <id>.
type CancelJob struct {
	Pos
	ID int64
}

func (*CancelJob) class() Class       { return Class{Subject: ClusterSubject} }
func (*MoveDatabase) class() Class    { return Class{Subject: ClusterSubject} }
func (*AlterCluster) class() Class    { return Class{Subject: ClusterSubject} }
func (*FinalizeUpgrade) class() Class { return Class{Subject: ClusterSubject} }
func (*AlterNode) class() Class       { return Class{Subject: ClusterSubject} }
