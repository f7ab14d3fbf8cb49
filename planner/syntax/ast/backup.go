package ast

// Backup is BACKUP [DATABASE <name> | <group>] TO '<url>'.
type Backup struct {
	Pos
	Database string    // empty for the whole cluster, and with Group
	Group    *GroupKey // nil unless one placement group is backed up
	URL      string    // may contain credentials
}

// Restore is RESTORE [{DATABASE <name> | <group> [OF DATABASE <name>]} [AS <new name>]] FROM '<url>'
// [CLUSTER '<id>'] [BACKUP '<id>'] [AS OF '<time>'].
type Restore struct {
	Pos
	Database string    // empty for everything in the backup; with Group, empty for the session's database
	Group    *GroupKey // nil unless one placement group is restored
	NewName  string
	URL      string  // may contain credentials
	Cluster  string  // empty if the clause is absent
	ID       string  // likewise
	AsOf     *string // nil if the clause is absent
}

// GroupKey names one placement group. It is GROUP <name> WHERE <column> = <constant> [AND ...], or SCHEMA <name>.
type GroupKey struct {
	Name            TableName // for SCHEMA, only Name.Schema is set
	Columns, Values []string
}

func (*Backup) class() Class  { return Class{Subject: BackupSubject} }
func (*Restore) class() Class { return Class{Subject: RestoreSubject} }
